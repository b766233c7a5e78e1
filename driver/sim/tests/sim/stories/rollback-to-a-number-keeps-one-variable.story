{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":1,"provider":"strict","kind":"service","surge":0,"after":null},{"name":"worker","count":1,"provider":"strict","kind":"service","surge":0,"after":null}]}
{"setup":{}}
{"at":30000,"input":{"revise":["worker",1]}}
{"action":[60000,{"command":{"set-variable":1}}]}
{"action":[90000,{"command":{"restore":1}}]}
{"expect":"release 3 by somebody: deployed"}
{"expect":"confirmed: Restore(Some(1))"}
