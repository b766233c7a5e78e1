{"story":1,"seed":1799180000000177,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"service","surge":0,"after":null}]}
{"at":323680,"input":{"crash":["before-effect",2326]}}
{"at":336431,"input":{"restart":"db"}}
{"setup":{"host-nodes":2,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":"db","autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"site":null,"assets":null,"visitors":null,"backups":true,"backups-stop":true,"unfit-host":"c","shipped":null,"database":null,"atomic-off":true,"crashing":null,"cluster":null,"caller":null,"edits":null,"secrets":false,"schedule":null,"canary":null,"observation":null,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[334194,{"command":{"data":"restore"}}]}
{"expect":"restore of data: stopping db-0"}
{"expect":"confirmed: Restart(\"db\")"}
{"expect":"did not stop"}
