{"story":1,"seed":1798850000000449,"bug":null,"groups":[{"name":"web","count":1,"provider":"own","kind":"service","surge":0,"after":null}]}
{"at":29024,"input":{"restart":"web"}}
{"at":47821,"input":{"quit":780}}
{"at":55649,"input":{"revise":["web",2]}}
{"at":83615,"input":{"revise":["web",3]}}
{"at":91052,"input":{"crash":["now",1]}}
{"at":93364,"input":{"crash":["now",4169]}}
{"at":107476,"input":"blind-look"}
{"setup":{"host-nodes":3,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"site":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"atomic-off":true,"edits":null,"secrets":false,"schedule":null,"canary":null,"keeps-files":null,"stop-after":null}}
{"action":[54480,"copy-journal"]}
{"action":[89281,"lose-server"]}
{"expect":"is no longer an orphan"}
