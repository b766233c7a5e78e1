{"story":1,"seed":5422,"bug":null,"groups":[{"name":"db","count":1,"provider":"rented","kind":"service","surge":0,"after":null,"probed":true}]}
{"at":27043,"input":{"scale":["db",5]}}
{"setup":{"host-nodes":1,"replace-after":36,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"max-per-hour":null,"max-total":2,"ttl":null,"restart-budget":null,"window":null,"supply":false,"schedule":null,"canary":null,"keeps-files":null}}
{"action":[138119,{"command":{"migrate":["db","own"]}}]}
{"expect":"expired: reached max_total"}
{"expect":"confirmed: Migrate"}
{"expect":"confirmed: Scale(\"db\", 3)"}
{"expect":"confirmed: ClearExpiry"}
{"expect":"3 of 3 nodes ready"}
