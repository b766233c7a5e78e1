{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":1,"provider":"strict","kind":"service","surge":0,"after":null},{"name":"worker","count":1,"provider":"strict","kind":"service","surge":0,"after":null}]}
{"setup":{"crashing":9}}
{"at":30000,"input":{"revise":["web",1]}}
{"action":[60000,{"command":{"set-variable":1}}]}
{"action":[90000,{"command":{"restore":null}}]}
{"action":[120000,{"command":{"set-variable":9}}]}
{"expect":"release 4 by somebody: restored"}
{"expect":"release 5 by somebody: failed"}
