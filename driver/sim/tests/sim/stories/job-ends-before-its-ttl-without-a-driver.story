{"story":1,"seed":1,"bug":null,"groups":[]}
{"setup":{"stop-after":60,"training":["rented",2],"ttl":["train",100]}}
{"at":30000,"input":{"crash":["now",200000]}}
{"at":40000,"input":{"exit":["train-0",0]}}
{"at":40000,"input":{"exit":["train-1",0]}}
{"expect":"stops itself"}
{"expect":"started its stopped machine"}
{"expect":"train-0: completed"}
{"expect":"train-0: the job is done"}
{"expect":"DestroyLease of train-0 #1"}
