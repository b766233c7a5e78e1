{"story":1,"seed":5790,"bug":null,"groups":[{"name":"db","count":2,"provider":"rented","kind":"service","surge":1,"after":null,"probed":true}]}
{"at":68494,"input":"full-disk"}
{"setup":{"host-nodes":null,"replace-after":null,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":[2,67],"window":[3,2],"supply":true,"schedule":{"every":10,"replaces":false,"time-limit":14},"canary":null,"keeps-files":null}}
{"action":[69396,{"command":{"override":{"scale":["db",1]}}}]}
{"action":[168018,{"approve":2}]}
{"expect":"the change is not stored yet"}
{"expect":"overridden by somebody"}
{"expect":"db-1: removed"}
