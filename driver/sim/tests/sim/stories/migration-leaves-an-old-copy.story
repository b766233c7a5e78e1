{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":1,"provider":"own","kind":"service","surge":0,"after":null}]}
{"setup":{"host-nodes":2,"replace-after":10}}
{"action":[20000,{"command":{"migrate":["web","strict"]}}]}
{"action":[21000,{"host-down":"a"}]}
{"action":[90000,{"host-up":"a"}]}
{"expect":"host a is unreachable"}
{"expect":"is committed"}
{"expect":"reappeared after it was replaced"}
{"expect":"done: DestroyLease of web-0"}
