{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":2,"provider":"strict","kind":"service","surge":1,"after":null,"probed":true}]}
{"setup":{"cluster":"strict","bare-pods":true}}
{"action":[20000,{"wrong-probe":true}]}
{"action":[21000,{"command":"up"}]}
{"expect":"the readiness probe is failing"}
{"expect":"the restored nodes are healthy"}
