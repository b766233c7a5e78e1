{"story":1,"seed":1799512879072150,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"service","surge":0,"after":null,"probed":true}]}
{"at":111685,"input":{"revise":["db",2]}}
{"at":137990,"input":{"crash":["now",1]}}
{"setup":{"host-nodes":2,"replace-after":14,"standing-orders":true,"overflow":[],"east":[],"fixed-port":[],"writer":"db","autoscale":null,"training":["own",3],"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"site":"db","assets":null,"visitors":{"per-second":1,"broken":1,"late":false,"seed":342020},"backups":true,"backups-stop":true,"unfit-host":null,"shipped":null,"database":null,"atomic-off":true,"crashing":null,"cluster":null,"bare-pods":false,"caller":null,"edits":null,"secrets":true,"schedule":null,"canary":["db",1],"observation":null,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[58029,{"command":{"cordon":"b"}}]}
{"action":[76672,{"gateway-cut-off":["a",35806]}]}
{"action":[90207,{"host-down":"a"}]}
{"action":[125845,{"host-up":"a"}]}
{"expect":"backup of data: run 4 starts"}
{"expect":"driver 1 starts"}
{"expect":"backup of data: stopping db-0"}
{"expect":"backup of data: run 4 succeeded"}
