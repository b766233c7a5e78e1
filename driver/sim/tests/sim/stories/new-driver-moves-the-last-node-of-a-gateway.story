{"story":1,"seed":1,"groups":[{"name":"web","count":1,"provider":"own","kind":"service","surge":0}]}
{"setup":{"host-nodes":2,"site":"web"}}
{"action":[19000,{"gateway-cut-off":["b",120000]}]}
{"action":[40000,{"command":{"drain":"a"}}]}
{"at":60000,"input":{"crash":["now",1000]}}
{"at":90000,"input":"blind-look"}
{"expect":"confirmed: Drain"}
{"expect":"driver 1 starts"}
