{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":1,"provider":"rented","kind":"service","surge":0,"after":null}]}
{"setup":{"stop-after":60}}
{"at":20000,"input":{"crash":["now",100000]}}
{"at":21000,"input":{"exit":["web-0",1]}}
{"action":[22000,{"machines-fail":["start",300000]}]}
{"at":130000,"input":{"scale":["web",0]}}
{"at":250000,"input":"blind-look"}
{"expect":"stops itself"}
{"expect":"the machine does not respond"}
{"expect":"confirmed: Scale"}
{"expect":"web-0: removed"}
{"expect":"faults stop"}
