{"story":1,"seed":2696,"bug":null,"groups":[{"name":"db","count":2,"provider":"rented","kind":"service","surge":0,"after":null}]}
{"at":26343,"input":{"revise":["db",1]}}
{"at":40182,"input":{"restart":"db"}}
{"setup":{"host-nodes":null,"replace-after":null,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":["strict",3],"max-per-hour":180,"max-total":2,"ttl":null,"restart-budget":null,"window":null,"supply":false,"schedule":null,"canary":null,"keeps-files":"web"}}
{"expect":"StartBootstrap of db-0 #2"}
{"expect":"confirmed: Restart(\"db\")"}
{"expect":"StartBootstrap of db-0 #2"}
{"expect":"CancelBootstrap of db-1 #1"}
