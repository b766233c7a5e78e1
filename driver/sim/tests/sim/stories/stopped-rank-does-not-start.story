{"story":1,"seed":1,"bug":null,"groups":[]}
{"setup":{"stop-after":60,"training":["rented",2]}}
{"at":30000,"input":{"crash":["now",100000]}}
{"at":40000,"input":{"exit":["train-0",1]}}
{"action":[41000,{"machines-fail":["start",250000]}]}
{"at":280000,"input":"blind-look"}
{"expect":"train-0: the machine does not respond"}
{"expect":"train-1: the job is done"}
{"expect":"the machine of train-0 starts"}
{"expect":"train-0: completed"}
