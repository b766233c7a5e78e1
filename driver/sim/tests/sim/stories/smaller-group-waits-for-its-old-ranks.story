{"story":1,"seed":1,"bug":null,"groups":[]}
{"setup":{"training":["rented",8]}}
{"at":31000,"input":{"scale":["train",1]}}
{"at":40000,"input":"blind-look"}
{"expect":"confirmed: Scale"}
{"expect":"train-0: dormant -> endpoint-known"}
{"expect":"done: CancelBootstrap of train-7"}
{"expect":"sends StartBootstrap of train-0"}
