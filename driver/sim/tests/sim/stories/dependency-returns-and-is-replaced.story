{"story":1,"seed":7298,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"service","surge":0,"after":null,"probed":true},{"name":"web","count":1,"provider":"rented","kind":"service","surge":0,"after":["db","ready"],"probed":true}]}
{"at":47716,"input":{"revise":["db",2]}}
{"setup":{"host-nodes":4,"replace-after":null,"overflow":[],"east":[],"fixed-port":["db","zip"],"writer":"web","autoscale":null,"training":null,"max-per-hour":36,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"schedule":null,"canary":["web",1],"keeps-files":null}}
{"action":[4349,{"host-down":"a"}]}
{"action":[146695,{"command":{"migrate":["db","own"]}}]}
{"expect":"group/db: updating"}
{"expect":"host a is reachable again"}
{"expect":"CancelBootstrap of db-0 #1"}
