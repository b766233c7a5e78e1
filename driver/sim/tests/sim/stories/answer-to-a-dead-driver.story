{"story":1,"seed":20843,"bug":null,"groups":[{"name":"app","count":1,"provider":"lax","kind":"service","surge":0,"after":null}]}
{"at":5721,"input":{"revise":["app",1]}}
{"at":48750,"input":{"revise":["app",3]}}
{"at":71776,"input":{"fault":["DestroyLease","lost-undone"]}}
{"at":125258,"input":{"exit":["app-0",0]}}
{"at":127392,"input":{"crash":["during-effect",109]}}
{"at":150500,"input":{"clock":-48150}}
{"expect":"with fault LostUndone"}
{"expect":"driver 0 dies"}
{"expect":"driver 1 starts"}
{"expect":"answered Ambiguous"}
