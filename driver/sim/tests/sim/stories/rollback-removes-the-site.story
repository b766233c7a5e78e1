{"story":1,"seed":1799180000000480,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"service","surge":1,"after":null}]}
{"at":0,"input":{"crash":["before-commit",25482]}}
{"setup":{"host-nodes":2,"replace-after":null,"standing-orders":true,"overflow":["zip"],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":6,"ttl":null,"restart-budget":[2,57],"window":[2,1],"supply":true,"site":"db","assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"atomic-off":true,"crashing":null,"cluster":null,"caller":null,"edits":null,"secrets":true,"schedule":{"every":10,"replaces":false,"time-limit":28,"waits":false,"on-hosts":false},"canary":null,"observation":null,"keeps-files":"db","stop-after":null,"cannot-stop":false}}
{"action":[1263,{"command":"clear-expiry"}]}
{"action":[49112,{"command":{"restore":null}}]}
{"expect":"release 1 by the config file: rolled back"}
{"expect":"service.db: removing"}
