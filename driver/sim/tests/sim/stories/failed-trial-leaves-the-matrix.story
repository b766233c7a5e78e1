{"story":1,"seed":1799504935429040,"bug":null,"groups":[]}
{"at":51683,"input":{"exit":["train-0",1]}}
{"at":139017,"input":{"file":["train",1]}}
{"setup":{"host-nodes":2,"replace-after":null,"standing-orders":true,"overflow":[],"east":["web"],"fixed-port":[],"writer":null,"autoscale":null,"training":["rented",2],"at-once":1,"matrix":true,"release-after":40,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"atomic-off":true,"crashing":null,"cluster":null,"bare-pods":false,"caller":null,"edits":null,"secrets":true,"schedule":null,"canary":null,"observation":null,"keeps-files":"web","stop-after":null,"cannot-stop":false}}
{"action":[176594,{"command":{"restore":2}}]}
{"expect":"train-0: failed: the workload exited with status 1"}
{"expect":"DestroyLease of train-0"}
