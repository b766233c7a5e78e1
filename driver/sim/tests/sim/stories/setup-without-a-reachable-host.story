{"story":1,"seed":1,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"service","surge":0,"after":null}]}
{"setup":{"host-nodes":5,"east":["db"],"shipped":"db"}}
{"action":[0,{"host-down":"a"}]}
{"action":[0,{"host-down":"b"}]}
{"at":60000,"input":{"revise":["db",2]}}
{"action":[120000,{"host-up":"b"}]}
{"expect":"host a is unreachable"}
{"expect":"change 2 by"}
