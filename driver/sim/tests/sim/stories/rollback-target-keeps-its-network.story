{"story":1,"seed":1799170000000855,"bug":null,"groups":[{"name":"app","count":1,"provider":"lax","kind":"service","surge":0,"after":null}]}
{"at":23125,"input":{"revise":["app",3]}}
{"at":83810,"input":{"revise":["app",0]}}
{"at":86805,"input":{"revise":["app",3]}}
{"at":87998,"input":{"revise":["app",2]}}
{"at":88210,"input":{"rollback":"app"}}
{"expect":"release 4 by somebody: superseded"}
{"expect":"release 5 by somebody: rolled back"}
