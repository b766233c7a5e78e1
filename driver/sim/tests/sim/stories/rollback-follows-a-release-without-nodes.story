{"story":1,"seed":1799170000000372,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"service","surge":1,"after":null}]}
{"at":93667,"input":{"scale":["db",0]}}
{"at":132633,"input":{"revise":["db",1]}}
{"setup":{"host-nodes":2,"replace-after":null,"standing-orders":false,"overflow":[],"east":["db"],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":true,"site":"db","assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"crashing":null,"cluster":null,"caller":null,"edits":null,"secrets":true,"schedule":null,"canary":null,"observation":8,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[145789,{"command":{"set-variable":4}}]}
{"action":[149144,{"command":{"restore":null}}]}
{"expect":"release 3 by somebody: deployed"}
{"expect":"confirmed: Restore(None)"}
