{"story":1,"seed":1799183000000786,"bug":null,"groups":[{"name":"db","count":1,"provider":"strict","kind":"service","surge":1,"after":null,"probed":true},{"name":"web","count":3,"provider":"strict","kind":"service","surge":1,"after":["db","ready"]}]}
{"at":65772,"input":{"revise":["web",2]}}
{"at":68561,"input":{"exit":["web-0",1]}}
{"at":68561,"input":{"exit":["web-1",1]}}
{"setup":{"host-nodes":null,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":["db",92],"restart-budget":[1,78],"window":null,"supply":true,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"atomic-off":true,"crashing":null,"cluster":null,"caller":null,"edits":null,"secrets":true,"schedule":null,"canary":null,"observation":11,"keeps-files":"db","stop-after":null,"cannot-stop":false}}
{"action":[16420,{"command":{"set-variable":2}}]}
{"action":[62788,{"revoke":0}]}
{"action":[101284,{"command":{"restore":2}}]}
{"expect":"release 3 by the config file: deployed"}
{"expect":"confirmed: Restore(Some(2))"}
