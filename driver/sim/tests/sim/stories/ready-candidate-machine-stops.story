{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":1,"provider":"rented","kind":"service","surge":1,"after":null}]}
{"setup":{"stop-after":60}}
{"at":20000,"input":{"revise":["web",1]}}
{"at":31000,"input":{"crash":["now",120000]}}
{"at":32000,"input":{"exit":["web-0",1]}}
{"expect":"StartBootstrap of web-0 #2"}
{"expect":"stops itself"}
{"expect":"attempt 2: failed: its machine has stopped"}
{"expect":"StartBootstrap of web-0 #3"}
{"expect":"has finished"}
