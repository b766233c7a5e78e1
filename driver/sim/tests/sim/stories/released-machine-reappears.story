{"story":1,"seed":20626,"bug":null,"groups":[{"name":"db","count":1,"provider":"rented","kind":"service","surge":0,"after":null}]}
{"at":1735,"input":{"scale":["db",0]}}
{"at":4820,"input":{"fault":["CreateLease","late"]}}
{"at":134313,"input":{"vanish":"train-1"}}
{"at":183884,"input":{"exit":["train-2",1]}}
{"setup":{"host-nodes":1,"replace-after":17,"overflow":[],"east":[],"fixed-port":[],"writer":"db","autoscale":null,"training":["rented",3],"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":[1,44],"window":null,"supply":false,"schedule":null,"canary":null,"keeps-files":null}}
{"expect":"with fault Late"}
{"expect":"train-1: the job is done"}
{"expect":"done: CreateLease of train-1"}
