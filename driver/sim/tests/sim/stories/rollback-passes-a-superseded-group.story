{"story":1,"seed":1799180000000390,"bug":null,"groups":[{"name":"db","count":1,"provider":"strict","kind":"service","surge":0,"after":null},{"name":"web","count":2,"provider":"own","kind":"service","surge":1,"after":null,"probed":true},{"name":"zip","count":1,"provider":"own","kind":"service","surge":1,"after":["web","started"],"probed":true}]}
{"at":9199,"input":{"revise":["web",1]}}
{"at":15636,"input":{"revise":["zip",3]}}
{"at":25529,"input":{"scale":["web",0]}}
{"setup":{"host-nodes":4,"replace-after":null,"standing-orders":true,"overflow":[],"east":["zip"],"fixed-port":[],"writer":null,"autoscale":["db",3],"training":["own",1],"at-once":null,"matrix":false,"release-after":40,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":["web",175],"restart-budget":null,"window":null,"supply":false,"site":"web","assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":"zip","database":1,"atomic-off":true,"crashing":null,"cluster":null,"caller":null,"edits":null,"secrets":true,"schedule":null,"canary":["db",1],"observation":null,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[14560,{"host-down":"a"}]}
{"action":[47107,{"command":{"restore":null}}]}
{"expect":"release 2 by the config file: superseded"}
{"expect":"release 3 by the config file: rolled back"}
