{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":1,"provider":"strict","kind":"service","surge":0,"after":null},{"name":"worker","count":1,"provider":"strict","kind":"service","surge":0,"after":null}]}
{"setup":{}}
{"at":30000,"input":{"revise":["web",1]}}
{"at":60000,"input":{"revise":["worker",1]}}
{"action":[90000,{"command":{"restore":null}}]}
{"expect":"release 3 by the config file: deployed"}
{"expect":"confirmed: Restore(None)"}
