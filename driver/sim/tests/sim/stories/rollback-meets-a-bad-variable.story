{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":1,"provider":"strict","kind":"service","surge":0,"after":null},{"name":"worker","count":1,"provider":"strict","kind":"service","surge":0,"after":null}]}
{"setup":{"crashing":9}}
{"at":30000,"input":{"revise":["web",1]}}
{"action":[60000,{"command":{"set-variable":9}}]}
{"action":[60300,{"command":{"restore":2}}]}
{"expect":"release 3 by somebody: rolled back"}
{"expect":"confirmed: Restore(Some(2))"}
