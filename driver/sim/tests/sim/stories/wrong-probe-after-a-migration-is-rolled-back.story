{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":2,"provider":"own","kind":"service","surge":1,"after":null,"probed":true}]}
{"setup":{"cluster":"strict","site":"web","host-nodes":3}}
{"action":[20000,{"command":{"migrate":["web","strict"]}}]}
{"action":[80000,{"wrong-probe":true}]}
{"action":[81000,{"command":"up"}]}
{"expect":"the readiness probe is failing"}
{"expect":"the restored nodes are healthy"}
