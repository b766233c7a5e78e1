{"story":1,"seed":1799183000000824,"bug":null,"groups":[{"name":"web","count":1,"provider":"rented","kind":"service","surge":1,"after":null}]}
{"setup":{"host-nodes":null,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":180,"max-total":null,"ttl":null,"restart-budget":null,"window":[1,2],"supply":true,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"atomic-off":true,"crashing":null,"cluster":null,"caller":null,"edits":null,"secrets":false,"schedule":{"every":10,"replaces":false,"time-limit":14,"waits":false,"on-hosts":false},"canary":null,"observation":null,"keeps-files":"db","stop-after":60,"cannot-stop":false}}
{"action":[65474,{"command":{"rolling-restart":"web"}}]}
{"action":[225893,{"command":{"restore-group":"web"}}]}
{"action":[234255,{"command":{"restore-group":"db"}}]}
{"expect":"confirmed: RestoreGroup(\"web\")"}
