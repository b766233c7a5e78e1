{"story":1,"seed":31524,"bug":null,"groups":[{"name":"db","count":2,"provider":"own","kind":"service","surge":0,"after":null,"probed":true}]}
{"at":20922,"input":{"scale":["db",3]}}
{"at":20934,"input":{"stall":28114}}
{"at":21062,"input":{"start":"db-1"}}
{"at":21915,"input":{"fault":["DestroyLease",{"refused":"capacity"}]}}
{"at":29310,"input":{"crash":["after-commit",2568]}}
{"at":31254,"input":{"vanish":"db-1"}}
{"at":34184,"input":{"scale":["db",2]}}
{"at":42256,"input":{"exit":["db-0",1]}}
{"setup":{"host-nodes":4,"replace-after":51,"overflow":[],"east":[],"fixed-port":["db"],"writer":null,"autoscale":null,"training":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":[1,24],"window":null,"supply":true,"schedule":null,"canary":null,"keeps-files":null}}
{"action":[188838,{"approve":2}]}
{"expect":"confirmed: Scale(\"db\", 3)"}
{"expect":"confirmed: Scale(\"db\", 2)"}
{"expect":"done: CreateLease of db-2"}
