{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":1,"provider":"rented","kind":"service","surge":0,"after":null},{"name":"db","count":0,"provider":"rented","kind":"service","surge":0,"after":null}]}
{"setup":{"stop-after":60,"max-per-hour":40}}
{"at":15000,"input":{"stop":"web"}}
{"at":20000,"input":{"crash":["now",100000]}}
{"at":130000,"input":{"scale":["db",1]}}
{"at":150000,"input":{"start":"web"}}
{"expect":"stops itself"}
{"expect":"refused (the run would cost up to $72.00/h"}
{"expect":"the machine of web-0 starts"}
