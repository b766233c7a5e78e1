{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":1,"provider":"strict","kind":"service","surge":1,"after":null}]}
{"at":20000,"input":{"revise":["web",2]}}
{"at":90000,"input":{"crash":["before-effect",5000]}}
{"action":[90000,{"power-loss":"web-0"}]}
{"expect":"reappeared after it was replaced"}
