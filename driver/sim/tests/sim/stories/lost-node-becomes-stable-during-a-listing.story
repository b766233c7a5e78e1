{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":2,"provider":"strict","kind":"service","surge":0,"after":null}]}
{"at":4000,"input":{"vanish":"web-0"}}
{"at":4000,"input":{"listing":["strict",{"slow":8}]}}
{"at":4100,"input":{"scale":["web",1]}}
{"at":60000,"input":"blind-look"}
{"expect":"web-0: handed-off -> dormant"}
{"expect":"web-0: failed"}
{"expect":"confirmed: Scale"}
