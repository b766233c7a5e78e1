{"story":1,"seed":12742,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"service","surge":0,"after":null,"probed":true},{"name":"web","count":1,"provider":"rented","kind":"service","surge":1,"after":["db","ready"],"probed":true}]}
{"at":26970,"input":{"stop":"db"}}
{"setup":{"host-nodes":4,"replace-after":33,"overflow":["zip"],"east":[],"fixed-port":["db"],"writer":null,"autoscale":null,"training":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":[1,50],"window":null,"supply":true,"schedule":null,"canary":null,"keeps-files":"web"}}
{"action":[61982,{"command":{"migrate":["web","own"]}}]}
{"expect":"confirmed: Migrate"}
{"expect":"confirmed: Start(\"db\")"}
{"expect":"CreateLease of web-0 #2"}
