{"story":1,"seed":1798830000000823,"bug":null,"groups":[{"name":"app","count":2,"provider":"strict","kind":"service","surge":0,"after":null},{"name":"web","count":3,"provider":"strict","kind":"service","surge":0,"after":null},{"name":"zip","count":1,"provider":"strict","kind":"service","surge":1,"after":["web","ready"],"probed":true}]}
{"at":14052,"input":{"revise":["zip",3]}}
{"at":17700,"input":{"vanish":"network.odd"}}
{"at":18211,"input":{"revise":["app",2]}}
{"at":18360,"input":{"scale":["app",2]}}
{"at":21113,"input":{"foreign":["zip",0]}}
{"at":25638,"input":{"resume":"app"}}
{"at":28636,"input":{"fault":["BootstrapConvergenceObserved",{"refused":"invalid"}]}}
{"at":29095,"input":{"revise":["app",1]}}
{"at":29553,"input":{"fault":["CancelBootstrap","late"]}}
{"at":53406,"input":{"release":"app-0"}}
{"at":54893,"input":{"resume":"app"}}
{"at":86747,"input":{"rollback":"app"}}
{"at":88781,"input":{"stop":"the run"}}
{"at":257022,"input":{"scale":["app",2]}}
{"expect":"network.even: removed"}
{"expect":"uses network.even, which is no longer declared"}
