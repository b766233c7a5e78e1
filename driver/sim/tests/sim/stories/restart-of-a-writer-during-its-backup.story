{"story":1,"seed":1799183000000590,"bug":null,"groups":[{"name":"db","count":1,"provider":"rented","kind":"service","surge":0,"after":null}]}
{"at":34263,"input":{"quit":808}}
{"at":36908,"input":{"restart":"db"}}
{"at":38810,"input":{"crash":["now",1]}}
{"setup":{"host-nodes":null,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":"db","autoscale":null,"training":["rented",2],"at-once":1,"matrix":true,"release-after":null,"idle-limit":null,"max-per-hour":216,"max-total":8,"ttl":["train",184],"restart-budget":null,"window":null,"supply":false,"site":null,"assets":null,"visitors":null,"backups":true,"backups-stop":true,"unfit-host":null,"shipped":null,"database":null,"atomic-off":true,"crashing":null,"cluster":null,"caller":null,"edits":null,"secrets":true,"schedule":null,"canary":["db",1],"observation":null,"keeps-files":null,"stop-after":60,"cannot-stop":false}}
{"expect":"confirmed: Restart(\"db\")"}
