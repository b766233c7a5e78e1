{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":1,"provider":"rented","kind":"service","surge":0,"after":null}]}
{"setup":{"stop-after":60,"ttl":["web",50]}}
{"at":20000,"input":{"crash":["now",100000]}}
{"expect":"destroys itself"}
{"expect":"driver 1 starts"}
{"expect":"expired: reached its ttl"}
