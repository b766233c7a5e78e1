{"story":1,"seed":32839,"bug":null,"groups":[{"name":"app","count":1,"provider":"strict","kind":"service","surge":0,"after":null,"probed":true}]}
{"at":34982,"input":"bad-file"}
{"at":172237,"input":{"revise":["app",3]}}
{"at":174526,"input":{"rollback":"app"}}
{"at":218595,"input":{"scale":["app",0]}}
{"at":281366,"input":{"scale":["app",5]}}
{"expect":"is rolled back"}
{"expect":"confirmed: Scale(\"app\", 0)"}
{"expect":"confirmed: Scale(\"app\", 5)"}
{"expect":"5 of 5 nodes ready"}
