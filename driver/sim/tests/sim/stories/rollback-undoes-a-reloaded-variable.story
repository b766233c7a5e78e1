{"story":1,"seed":1799514140263112,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"service","surge":0,"after":null},{"name":"web","count":2,"provider":"own","kind":"service","surge":0,"after":null}]}
{"at":6875,"input":{"restart":"web"}}
{"at":15207,"input":{"revise":["db",1]}}
{"setup":{"host-nodes":1,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":3,"ttl":null,"restart-budget":null,"window":null,"supply":true,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"atomic-off":true,"crashing":null,"cluster":null,"bare-pods":false,"caller":null,"edits":null,"secrets":false,"schedule":null,"canary":["db",1],"observation":null,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[18609,{"command":{"set-variable":99}}]}
{"action":[20107,{"command":{"restore":1}}]}
{"action":[25551,{"command":{"restore-group":"web"}}]}
{"expect":"release 4 by the config file: rolled back"}
