{"story":1,"seed":1799183000000412,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"job","surge":0,"after":null,"probed":true},{"name":"web","count":1,"provider":"own","kind":"service","surge":1,"after":null}]}
{"at":17823,"input":{"revise":["web",2]}}
{"at":62874,"input":{"revise":["db",1]}}
{"at":119172,"input":{"revise":["web",1]}}
{"setup":{"host-nodes":4,"replace-after":null,"standing-orders":true,"overflow":[],"east":["db","web"],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":["web",77],"restart-budget":null,"window":null,"supply":false,"site":"web","assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"crashing":null,"cluster":null,"caller":null,"edits":null,"secrets":false,"schedule":{"every":10,"replaces":true,"time-limit":6,"waits":false,"on-hosts":false},"canary":null,"observation":null,"keeps-files":"web","stop-after":null,"cannot-stop":false}}
{"action":[24360,{"gateway-cut-off":["a",78882]}]}
{"action":[157559,{"command":{"restore":null}}]}
{"expect":"confirmed: Restore(None)"}
