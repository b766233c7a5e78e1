{"story":1,"seed":1,"bug":null,"groups":[]}
{"setup":{"stop-after":60,"training":["rented",2],"ttl":["train",40]}}
{"action":[30000,{"machines-fail":["transfer",100000]}]}
{"at":130000,"input":"blind-look"}
{"expect":"expired: reached its ttl"}
{"expect":"the machine of train-0 is stopped"}
{"expect":"the machine of train-0 starts"}
{"expect":"train-0: fetched and verified"}
