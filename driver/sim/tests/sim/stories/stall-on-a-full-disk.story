{"story":1,"seed":10340,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"job","surge":0,"after":null}]}
{"at":808,"input":{"fault":["CreateLease",{"refused":"workload"}]}}
{"at":4253,"input":"full-disk"}
{"at":9266,"input":{"crash":["after-effect",1315]}}
{"at":9383,"input":{"revise":["db",2]}}
{"at":12539,"input":{"stall":15841}}
{"setup":{"host-nodes":4,"replace-after":null,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":true,"schedule":null,"canary":null,"keeps-files":null}}
{"action":[166801,{"host-up":"c"}]}
{"expect":"deadlines were extended"}
{"expect":"without a writable journal"}
{"expect":"driver 1 starts"}
