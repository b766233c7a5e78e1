{"story":1,"seed":1799504935429187,"bug":null,"groups":[{"name":"web","count":1,"provider":"strict","kind":"service","surge":1,"after":null},{"name":"worker","count":1,"provider":"strict","kind":"service","surge":0,"after":null}]}
{"setup":{"host-nodes":null,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"atomic-off":true,"crashing":99,"cluster":null,"bare-pods":false,"caller":null,"edits":null,"secrets":false,"schedule":null,"canary":null,"observation":null,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[75000,{"edit":["worker",2]}]}
{"action":[75000,{"command":"up"}]}
{"action":[120000,{"command":{"set-variable":3}}]}
{"action":[165000,{"edit":["web",4]}]}
{"action":[165000,{"command":"up"}]}
{"action":[210000,{"command":{"set-variable":null}}]}
{"action":[300000,{"command":{"restore":null}}]}
{"expect":"release 5 by somebody: deployed"}
{"expect":"release 4 by somebody: rolled back"}
