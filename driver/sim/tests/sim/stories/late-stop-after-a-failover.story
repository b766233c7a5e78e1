{"story":1,"seed":11578,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"service","surge":0,"after":null}]}
{"at":38797,"input":{"foreign":["db",1]}}
{"at":46054,"input":{"fault":["CancelBootstrap","late"]}}
{"at":143104,"input":{"crash":["after-commit",4747]}}
{"setup":{"host-nodes":3,"replace-after":29,"overflow":[],"east":[],"fixed-port":["web"],"writer":"db","autoscale":null,"training":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":true,"schedule":null,"canary":null,"keeps-files":null}}
{"action":[146101,{"command":{"plain":{"stop":"db"}}}]}
{"action":[157442,{"command":{"plain":{"start":"db"}}}]}
{"expect":"with fault Late"}
{"expect":"driver 2 starts"}
{"expect":"done: CancelBootstrap of db-0"}
{"expect":"CreateLease of db-0 #2"}
