{"story":1,"seed":10848,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"service","surge":0,"after":null},{"name":"web","count":1,"provider":"own","kind":"service","surge":1,"after":null}]}
{"at":18063,"input":{"fault":["DestroyLease","late"]}}
{"at":22593,"input":{"file":["web",5]}}
{"at":135831,"input":{"revise":["web",2]}}
{"setup":{"host-nodes":2,"replace-after":null,"overflow":["web"],"east":[],"fixed-port":[],"writer":"db","autoscale":null,"training":null,"max-per-hour":36,"max-total":1,"ttl":["db",102],"restart-budget":null,"window":null,"supply":true,"schedule":null,"canary":null,"keeps-files":"web"}}
{"action":[146570,{"command":"clear-expiry"}]}
{"expect":"DestroyLease of db-0 #1 with fault Late"}
{"expect":"confirmed: ClearExpiry"}
{"expect":"CreateLease of db-0 #2"}
