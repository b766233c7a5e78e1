{"story":1,"seed":2022,"bug":null,"groups":[]}
{"at":28561,"input":{"fault":["CreateLease","late"]}}
{"at":30809,"input":{"vanish":"train-0"}}
{"at":179500,"input":{"restart":"train-0"}}
{"setup":{"host-nodes":2,"replace-after":null,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":["rented",1],"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"schedule":null,"canary":null,"keeps-files":"web"}}
{"expect":"with fault Late"}
{"expect":"driver 1 starts"}
{"expect":"done: CreateLease of train-0"}
{"expect":"DestroyLease of train-0 #2"}
