{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":2,"provider":"strict","kind":"service","surge":1,"after":null,"probed":true}]}
{"at":25000,"input":{"exit":["web-0",0]}}
{"setup":{"observation":2}}
{"action":[20000,{"edit":["web",1]}]}
{"action":[21000,{"command":"up"}]}
{"expect":"web-0: attempt 2 replaced attempt 1"}
{"expect":"exits with 0"}
{"expect":"rolling back"}
