{"story":1,"seed":1798618000129,"bug":null,"groups":[{"name":"db","count":1,"provider":"lax","kind":"service","surge":1,"after":null,"probed":true},{"name":"zip","count":2,"provider":"lax","kind":"job","surge":1,"after":null}]}
{"at":3312,"input":{"revise":["zip",2]}}
{"at":4748,"input":{"file":["zip",2]}}
{"at":14845,"input":{"fault":["StartBootstrap",{"refused":"unavailable"}]}}
{"at":295885,"input":{"crash":["after-commit",2239]}}
{"at":299940,"input":{"scale":["zip",1]}}
{"at":302020,"input":{"release":"web"}}
{"expect":"zip-1: failed"}
{"expect":"driver 1 starts"}
{"expect":"zip-1: completed"}
{"expect":"zip-1: removed"}
