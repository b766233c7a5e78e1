{"story":1,"seed":1,"bug":null,"groups":[]}
{"setup":{"stop-after":60,"training":["rented",2]}}
{"at":30000,"input":{"crash":["now",100000]}}
{"at":40000,"input":{"exit":["train-0",0]}}
{"action":[41000,{"machines-fail":["start",150000]}]}
{"at":160000,"input":{"vanish":"train-0"}}
{"expect":"stops itself"}
{"expect":"the machine does not respond"}
{"expect":"the lease does not exist"}
{"expect":"CreateLease of train-0 #2"}
