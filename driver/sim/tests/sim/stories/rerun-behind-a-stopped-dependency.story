{"story":1,"seed":12815,"bug":null,"groups":[{"name":"app","count":1,"provider":"lax","kind":"service","surge":1,"after":null},{"name":"web","count":1,"provider":"lax","kind":"job","surge":1,"after":["app","started"]}]}
{"at":116235,"input":{"stop":"app"}}
{"at":231830,"input":{"restart":"web"}}
{"expect":"confirmed: Restart(\"web\")"}
{"expect":"confirmed: Start(\"app\")"}
{"expect":"CreateLease of web-0 #2"}
