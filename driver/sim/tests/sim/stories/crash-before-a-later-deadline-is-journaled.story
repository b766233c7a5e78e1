{"story":1,"seed":1798619000298,"bug":null,"groups":[{"name":"db","count":2,"provider":"rented","kind":"service","surge":0,"after":null},{"name":"web","count":3,"provider":"rented","kind":"service","surge":1,"after":null}]}
{"at":21946,"input":{"fault":["StartBootstrap",{"refused":{"rate-limited":{"retry_after":20000}}}]}}
{"at":22463,"input":{"exit":["db-1",1]}}
{"at":24878,"input":{"crash":["after-effect",831]}}
{"at":26797,"input":{"crash":["now",122668]}}
{"at":28792,"input":{"slow-disk":4000}}
{"at":95622,"input":{"crash":["now",97815]}}
{"at":134560,"input":{"exit":["web-0",1]}}
{"setup":{"max-per-hour":216,"max-total":10,"restart-budget":[1,85],"window":[3,2],"shipped":"web","stop-after":120}}
{"action":[25864,{"command":{"migrate":["db","rented"]}}]}
{"action":[30655,{"command":{"migrate":["db","rented"]}}]}
{"action":[90130,{"command":"clear-expiry"}]}
{"action":[212808,{"machines-fail":["transfer",14074]}]}
{"expect":"the machine of web-2 destroys itself"}
{"expect":"driver 2 starts"}
