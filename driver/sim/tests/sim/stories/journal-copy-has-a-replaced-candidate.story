{"story":1,"seed":1799514140263105,"bug":null,"groups":[{"name":"web","count":1,"provider":"own","kind":"service","surge":1,"after":null}]}
{"at":19225,"input":{"revise":["web",1]}}
{"at":45741,"input":{"exit":["web-0",1]}}
{"setup":{"host-nodes":3,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"atomic-off":true,"crashing":null,"cluster":null,"bare-pods":false,"caller":null,"edits":null,"secrets":false,"schedule":null,"canary":null,"observation":null,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[25499,"copy-journal"]}
{"action":[77072,"lose-server"]}
{"expect":"attempt 2: failed: the lease is gone"}
{"expect":"is no longer an orphan"}
{"expect":"release 2 by the config file: deployed"}
