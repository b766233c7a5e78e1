{"story":1,"seed":1799393480282114,"bug":null,"groups":[{"name":"db","count":1,"provider":"rented","kind":"service","surge":1,"after":null},{"name":"zip","count":3,"provider":"strict","kind":"job","surge":0,"after":null,"probed":true}]}
{"at":88433,"input":{"revise":["db",2]}}
{"setup":{"host-nodes":null,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":["db",4],"training":["rented",2],"at-once":1,"matrix":true,"release-after":40,"idle-limit":null,"max-per-hour":144,"max-total":3,"ttl":["train",167],"restart-budget":null,"window":null,"supply":false,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":"db","database":0,"crashing":null,"cluster":null,"caller":null,"edits":null,"secrets":true,"schedule":{"every":20,"replaces":true,"time-limit":22,"waits":false,"on-hosts":false},"canary":null,"observation":11,"keeps-files":null,"stop-after":60,"cannot-stop":false}}
{"action":[31545,{"command":{"migrate":["db","strict"]}}]}
{"action":[127440,{"command":{"migrate":["zip","rented"]}}]}
{"expect":"confirmed: Up"}
