{"story":1,"seed":1799439358560003,"bug":null,"groups":[{"name":"web","count":2,"provider":"strict","kind":"service","surge":0,"after":null},{"name":"worker","count":1,"provider":"strict","kind":"service","surge":0,"after":null},{"name":"mailer","count":2,"provider":"strict","kind":"service","surge":1,"after":null}]}
{"setup":{"host-nodes":null,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"crashing":99,"cluster":null,"caller":null,"edits":null,"secrets":true,"schedule":null,"canary":null,"observation":null,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[30000,{"edit":["worker",1]}]}
{"action":[30000,{"edit":["web",99]}]}
{"action":[30000,{"command":"up"}]}
{"action":[75000,{"edit":["web",2]}]}
{"action":[75000,{"edit":["web",2]}]}
{"action":[75000,{"edit":["web",2]}]}
{"action":[75000,{"command":"up"}]}
{"action":[120000,{"command":{"restore":null}}]}
{"action":[165000,{"edit":["web",4]}]}
{"action":[165000,{"command":"up"}]}
{"action":[210000,{"command":{"set-variable":5}}]}
{"action":[255000,{"command":{"rolling-restart":"web"}}]}
{"action":[300000,{"command":{"set-variable":7}}]}
{"action":[306106,{"command":{"restore":8}}]}
{"action":[307501,{"command":{"restore-group":"web"}}]}
{"action":[352501,{"edit":["web",10]}]}
{"action":[352501,{"command":"up"}]}
{"action":[397501,{"edit":["worker",11]}]}
{"action":[397501,{"command":"up"}]}
{"action":[442501,{"edit":["worker",12]}]}
{"action":[442501,{"command":"up"}]}
{"action":[487501,{"command":{"restore":3}}]}
{"expect":"confirmed: Restore(Some(8))"}
{"expect":"confirmed: Restore(Some(3))"}
