{"story":1,"seed":1799180000000499,"bug":null,"groups":[{"name":"web","count":1,"provider":"strict","kind":"service","surge":0,"after":null},{"name":"worker","count":1,"provider":"strict","kind":"service","surge":1,"after":null}]}
{"setup":{"host-nodes":null,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"atomic-off":true,"crashing":99,"cluster":null,"caller":null,"edits":null,"secrets":false,"schedule":null,"canary":null,"observation":null,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[30000,{"edit":["web",1]}]}
{"action":[30000,{"command":"up"}]}
{"action":[37951,{"edit":["web",2]}]}
{"action":[37951,{"command":"up"}]}
{"action":[172951,{"command":{"restore":null}}]}
{"action":[217951,{"edit":["worker",6]}]}
{"action":[262951,{"command":{"set-variable":7}}]}
{"action":[401596,{"command":"up"}]}
{"action":[446596,{"command":{"restore":3}}]}
{"expect":"release 3 by somebody: rolled back"}
{"expect":"confirmed: Restore(Some(3))"}
