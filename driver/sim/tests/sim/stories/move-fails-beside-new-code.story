{"story":1,"seed":1799180000000786,"bug":null,"groups":[{"name":"db","count":2,"provider":"rented","kind":"service","surge":0,"after":null},{"name":"web","count":1,"provider":"strict","kind":"service","surge":1,"after":["db","ready"]}]}
{"at":6647,"input":{"revise":["web",1]}}
{"at":32982,"input":{"exit":["db-1",1]}}
{"setup":{"host-nodes":null,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":2,"ttl":null,"restart-budget":[2,48],"window":null,"supply":false,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"atomic-off":true,"crashing":null,"cluster":null,"caller":null,"edits":null,"secrets":true,"schedule":{"every":20,"replaces":true,"time-limit":30,"waits":false,"on-hosts":false},"canary":null,"observation":14,"keeps-files":"web","stop-after":60,"cannot-stop":false}}
{"action":[7841,{"command":{"migrate":["db","strict"]}}]}
{"expect":"the update has failed: db-1"}
{"expect":"release 2 by somebody: failed"}
