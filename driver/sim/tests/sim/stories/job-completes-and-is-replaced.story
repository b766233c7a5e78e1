{"story":1,"seed":3004,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"job","surge":0,"after":null,"probed":true},{"name":"web","count":1,"provider":"own","kind":"service","surge":0,"after":["db","completed"]}]}
{"at":81901,"input":{"revise":["db",2]}}
{"at":135314,"input":{"revise":["web",1]}}
{"setup":{"host-nodes":3,"replace-after":null,"overflow":["web"],"east":[],"fixed-port":["db"],"writer":null,"autoscale":null,"training":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":[3,1],"supply":false,"schedule":null,"canary":["web",1],"keeps-files":null}}
{"action":[137131,{"host-down":"a"}]}
{"action":[184693,{"host-up":"a"}]}
{"expect":"db-0: completed"}
{"expect":"CreateLease of web-0 #1"}
{"expect":"DestroyLease of db-0 #1"}
