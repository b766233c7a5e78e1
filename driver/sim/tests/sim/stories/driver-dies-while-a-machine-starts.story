{"story":1,"seed":1798618000692,"bug":null,"groups":[{"name":"db","count":1,"provider":"rented","kind":"service","surge":0,"after":null},{"name":"web","count":3,"provider":"own","kind":"service","surge":1,"after":null,"probed":true},{"name":"zip","count":1,"provider":"own","kind":"job","surge":1,"after":null}]}
{"at":39999,"input":{"crash":["before-commit",1470]}}
{"at":47868,"input":{"crash":["now",68501]}}
{"at":119999,"input":{"crash":["after-commit",38252]}}
{"setup":{"host-nodes":1,"replace-after":27,"overflow":["web","zip"],"autoscale":["db",4],"max-per-hour":216,"max-total":8,"ttl":["db",219],"restart-budget":[2,84],"window":[2,2],"supply":true,"site":"web","schedule":{"every":10,"replaces":false,"time-limit":20,"waits":false},"keeps-files":"web","stop-after":60}}
{"action":[15000,{"load":0}]}
{"action":[30000,{"load":0}]}
{"action":[45000,{"load":1}]}
{"action":[170000,{"load":3}]}
{"action":[174546,{"machines-fail":["limit",167135]}]}
{"action":[200000,{"load":4}]}
{"expect":"the machine of db-0 starts"}
{"expect":"driver 2 dies"}
{"expect":"max_total"}
