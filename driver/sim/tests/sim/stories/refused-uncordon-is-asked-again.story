{"story":1,"seed":1799528157937186,"bug":null,"groups":[{"name":"db","count":4,"provider":"own","kind":"job","surge":0,"after":null,"probed":true},{"name":"web","count":1,"provider":"own","kind":"job","surge":1,"after":["db","completed"]},{"name":"zip","count":2,"provider":"own","kind":"service","surge":1,"after":["web","completed"]}]}
{"at":3170,"input":{"scale":["web",4]}}
{"at":23300,"input":{"foreign":["zip",3]}}
{"at":143053,"input":{"exit":["db-2",1]}}
{"setup":{"host-nodes":2,"replace-after":null,"standing-orders":false,"overflow":["web"],"east":["zip"],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":144,"max-total":4,"ttl":null,"restart-budget":[2,62],"window":null,"supply":true,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"atomic-off":true,"crashing":null,"cluster":null,"bare-pods":false,"caller":null,"edits":null,"secrets":true,"schedule":null,"canary":null,"observation":11,"keeps-files":"zip","stop-after":null,"cannot-stop":false}}
{"action":[120225,{"command":{"cordon":"b"}}]}
{"action":[137112,{"command":{"rolling-restart":"zip"}}]}
{"expect":"and budget.max_per_hour is $144.00): Uncordon"}
{"expect":"confirmed: Uncordon"}
