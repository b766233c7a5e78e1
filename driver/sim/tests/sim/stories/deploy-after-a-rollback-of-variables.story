{"story":1,"seed":1799393480282314,"bug":null,"groups":[{"name":"db","count":1,"provider":"rented","kind":"service","surge":1,"after":null},{"name":"web","count":1,"provider":"own","kind":"service","surge":0,"after":null,"probed":true}]}
{"at":25627,"input":{"revise":["db",1]}}
{"at":42854,"input":{"scale":["web",0]}}
{"at":80581,"input":{"revise":["web",2]}}
{"setup":{"host-nodes":1,"replace-after":49,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":["db",3],"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":2,"ttl":null,"restart-budget":[2,58],"window":null,"supply":true,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"crashing":null,"cluster":null,"caller":null,"edits":null,"secrets":false,"schedule":{"every":20,"replaces":true,"time-limit":29,"waits":false,"on-hosts":false},"canary":["db",1],"observation":null,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[35035,{"command":{"set-variable":1}}]}
{"action":[47742,{"command":{"restore":2}}]}
{"action":[109992,{"command":{"restore":2}}]}
{"expect":"release 6 by somebody: restored"}
