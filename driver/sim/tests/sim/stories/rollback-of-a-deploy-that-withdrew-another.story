{"story":1,"seed":1799512879072228,"bug":null,"groups":[{"name":"db","count":1,"provider":"rented","kind":"service","surge":0,"after":null}]}
{"at":37189,"input":{"revise":["db",1]}}
{"at":88130,"input":{"revise":["db",2]}}
{"at":93878,"input":{"revise":["db",1]}}
{"setup":{"host-nodes":null,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":"db","autoscale":null,"training":["rented",2],"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":108,"max-total":null,"ttl":["train",52],"restart-budget":null,"window":null,"supply":false,"site":null,"assets":null,"visitors":null,"backups":true,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"atomic-off":true,"crashing":null,"cluster":null,"bare-pods":false,"caller":null,"edits":null,"secrets":false,"schedule":null,"canary":["db",1],"observation":null,"keeps-files":null,"stop-after":60,"cannot-stop":false}}
{"action":[106406,{"command":{"rolling-restart":"db"}}]}
{"action":[222810,{"command":{"restore":null}}]}
{"expect":"release 3 by somebody: superseded"}
{"expect":"release 4 by somebody: rolled back"}
