{"story":1,"seed":30598,"bug":null,"groups":[{"name":"db","count":1,"provider":"rented","kind":"service","surge":0,"after":null}]}
{"at":139528,"input":{"revise":["db",2]}}
{"setup":{"host-nodes":null,"replace-after":null,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"max-per-hour":null,"max-total":null,"ttl":["db",198],"restart-budget":null,"window":null,"supply":false,"schedule":null,"canary":null,"keeps-files":null}}
{"action":[118241,{"command":{"migrate":["db","strict"]}}]}
{"action":[138039,{"command":{"migrate":["db","rented"]}}]}
{"action":[145330,{"command":{"restore":1}}]}
{"expect":"sends CreateLease of db-0 #4"}
{"expect":"confirmed: Restore"}
{"expect":"group/db: updating"}
{"expect":"done: CreateLease of db-0"}
