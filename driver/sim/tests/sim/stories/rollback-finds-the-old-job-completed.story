{"story":1,"seed":1799514140263226,"bug":null,"groups":[{"name":"db","count":2,"provider":"own","kind":"service","surge":0,"after":null},{"name":"web","count":1,"provider":"own","kind":"job","surge":0,"after":["db","started"]},{"name":"zip","count":1,"provider":"own","kind":"service","surge":0,"after":null,"probed":true}]}
{"at":36518,"input":{"revise":["db",2]}}
{"at":48498,"input":{"revise":["web",2]}}
{"at":73043,"input":{"crash":["now",8701]}}
{"at":85874,"input":{"slow-disk":4000}}
{"at":111813,"input":{"crash":["now",188114]}}
{"setup":{"host-nodes":4,"replace-after":null,"standing-orders":true,"overflow":[],"east":[],"fixed-port":["db","web"],"writer":"zip","autoscale":null,"training":["rented",1],"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":["train",115],"restart-budget":null,"window":[2,1],"supply":false,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"crashing":null,"cluster":null,"bare-pods":false,"caller":null,"edits":null,"secrets":false,"schedule":null,"canary":null,"observation":12,"keeps-files":null,"stop-after":120,"cannot-stop":false}}
{"action":[105661,{"command":{"cordon":"c"}}]}
{"action":[112028,{"command":{"uncordon":"c"}}]}
{"action":[166693,{"command":{"restore":null}}]}
{"expect":"web-0: completed"}
{"expect":"release 2 by somebody: rolled back"}
