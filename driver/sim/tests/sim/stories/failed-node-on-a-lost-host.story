{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":1,"provider":"own","kind":"service","surge":0,"after":null}]}
{"setup":{"host-nodes":2,"replace-after":10,"restart-budget":[1,90]}}
{"at":10000,"input":{"exit":["web-0",1]}}
{"at":30000,"input":{"exit":["web-0",1]}}
{"action":[30020,{"host-down":"a"}]}
{"action":[70000,{"host-up":"a"}]}
{"expect":"further restarts wait"}
{"expect":"web-0: failed"}
{"expect":"host a is unreachable"}
{"expect":"web-0: failed -> destroyed"}
{"expect":"host a is reachable again"}
{"expect":"CreateLease of web-0 #3"}
