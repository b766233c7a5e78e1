{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":2,"provider":"rented","kind":"service","surge":0,"after":null,"probed":true}]}
{"setup":{"cluster":"rented"}}
{"at":20000,"input":{"fault":["CancelBootstrap","lost-undone"]}}
{"at":21000,"input":{"stop":"web-0"}}
{"at":21040,"input":{"exit":["web-0",1]}}
{"expect":"answered Ambiguous"}
