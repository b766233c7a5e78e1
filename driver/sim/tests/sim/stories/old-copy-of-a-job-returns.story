{"story":1,"seed":1,"bug":null,"groups":[]}
{"setup":{"host-nodes":2,"replace-after":10,"training":["own",1]}}
{"at":20000,"input":{"restart":"train-0"}}
{"action":[20080,{"host-down":"a"}]}
{"action":[80000,{"host-up":"a"}]}
{"expect":"stopping the workload failed"}
{"expect":"StartBootstrap of train-0 #2"}
{"expect":"reappeared after it was replaced"}
{"expect":"attempt 1: removed"}
