{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":2,"provider":"strict","kind":"service","surge":1,"after":null}]}
{"action":[20000,{"evict":"web-0"}]}
{"at":90000,"input":{"crash":["before-effect",5000]}}
{"action":[91000,{"evict":"web-0"}]}
{"expect":"its cluster restarted it once"}
{"expect":"its cluster restarted it once"}
