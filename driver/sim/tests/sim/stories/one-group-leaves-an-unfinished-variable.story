{"story":1,"seed":1799170000000115,"bug":null,"groups":[{"name":"web","count":1,"provider":"strict","kind":"service","surge":1,"after":null},{"name":"mailer","count":1,"provider":"strict","kind":"service","surge":0,"after":null}]}
{"setup":{"host-nodes":null,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"atomic-off":true,"crashing":99,"cluster":null,"caller":null,"edits":null,"secrets":false,"schedule":null,"canary":null,"observation":null,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[210000,{"command":{"set-variable":5}}]}
{"action":[345000,{"command":{"set-variable":null}}]}
{"action":[345372,{"command":{"restore-group":"web"}}]}
{"action":[390372,{"edit":["web",10]}]}
{"action":[390372,{"command":"up"}]}
{"action":[435372,{"command":{"restore":2}}]}
{"expect":"release 3 by somebody: rolled back"}
{"expect":"confirmed: Restore(Some(2))"}
