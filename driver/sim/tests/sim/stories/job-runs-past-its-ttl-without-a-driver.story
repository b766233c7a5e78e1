{"story":1,"seed":1,"bug":null,"groups":[]}
{"setup":{"stop-after":60,"training":["rented",2],"ttl":["train",100]}}
{"at":30000,"input":{"crash":["now",200000]}}
{"at":260000,"input":"blind-look"}
{"expect":"stops itself"}
{"expect":"started its stopped machine"}
{"expect":"expired: reached its ttl"}
{"expect":"fetched and verified"}
