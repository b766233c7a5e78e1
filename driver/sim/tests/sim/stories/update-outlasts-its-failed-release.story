{"story":1,"seed":1799170000000371,"bug":null,"groups":[{"name":"web","count":1,"provider":"strict","kind":"service","surge":0,"after":null},{"name":"worker","count":1,"provider":"strict","kind":"service","surge":1,"after":null}]}
{"setup":{"host-nodes":null,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"atomic-off":true,"crashing":99,"cluster":null,"caller":null,"edits":null,"secrets":false,"schedule":null,"canary":null,"observation":null,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[75592,{"edit":["web",3]}]}
{"action":[75592,{"edit":["worker",99]}]}
{"action":[75592,{"command":"up"}]}
{"action":[79667,{"edit":["web",4]}]}
{"action":[79667,{"command":"up"}]}
{"action":[124667,{"command":{"restore":null}}]}
{"expect":"release 2 by somebody: failed"}
{"expect":"release 4 by somebody: failed"}
{"expect":"confirmed: Restore(None)"}
