{"story":1,"seed":1799511789554371,"bug":null,"groups":[{"name":"worker","count":1,"provider":"strict","kind":"service","surge":0,"after":null},{"name":"mailer","count":1,"provider":"strict","kind":"service","surge":0,"after":null}]}
{"setup":{"host-nodes":null,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"crashing":99,"cluster":null,"bare-pods":false,"caller":null,"edits":null,"secrets":true,"schedule":null,"canary":null,"observation":null,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[30000,{"edit":["mailer",null]}]}
{"action":[75000,{"edit":["worker",2]}]}
{"action":[75000,{"command":"up"}]}
{"action":[170928,{"command":{"set-variable":5}}]}
{"action":[215928,{"edit":["mailer",6]}]}
{"action":[215928,{"command":"up"}]}
{"action":[305928,{"command":{"restore":1}}]}
{"expect":"applying group.mailer"}
{"expect":"release 4 by somebody: rolled back"}
