{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":2,"provider":"own","kind":"service","surge":1,"after":null}]}
{"setup":{"host-nodes":2,"replace-after":10,"keeps-files":"web"}}
{"action":[100,{"host-down":"b"}]}
{"at":30000,"input":{"revise":["web",1]}}
{"action":[90000,{"host-up":"b"}]}
{"expect":"web-1: failed: left behind"}
{"expect":"has finished"}
{"expect":"reappeared after it was replaced"}
