{"story":1,"seed":1798618000386,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"service","surge":1,"after":null}]}
{"at":140000,"input":{"revise":["db",2]}}
{"setup":{"host-nodes":5,"replace-after":15,"east":["db"],"training":["own",2],"shipped":"db"}}
{"action":[119636,{"host-down":"b"}]}
{"action":[125242,{"host-down":"a"}]}
{"action":[199507,{"host-up":"b"}]}
{"expect":"host a is unreachable"}
{"expect":"generation 1 -> 2"}
