{"story":1,"seed":1,"bug":null,"groups":[]}
{"setup":{"stop-after":60,"training":["rented",2]}}
{"action":[0,{"machines-fail":["transfer",100000]}]}
{"at":100000,"input":"blind-look"}
{"expect":"is stopped"}
{"expect":"giving up its lease"}
{"expect":"started its stopped machine"}
{"expect":"train-0: completed"}
