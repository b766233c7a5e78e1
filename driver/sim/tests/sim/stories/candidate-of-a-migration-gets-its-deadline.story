{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":1,"provider":"strict","kind":"service","surge":0,"after":null}]}
{"setup":{"stop-after":60,"ttl":["web",100]}}
{"at":19000,"input":{"fault":["StartBootstrap","late"]}}
{"action":[20000,{"command":{"migrate":["web","rented"]}}]}
{"at":70000,"input":{"crash":["now",100000]}}
{"expect":"StartBootstrap of web-0 #2 with fault Late"}
{"expect":"destroys itself"}
{"expect":"driver 1 starts"}
