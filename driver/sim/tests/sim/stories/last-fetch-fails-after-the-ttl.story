{"story":1,"seed":1798618000332,"bug":null,"groups":[{"name":"db","count":2,"provider":"own","kind":"service","surge":1,"after":null},{"name":"web","count":1,"provider":"own","kind":"service","surge":0,"after":null,"probed":true},{"name":"zip","count":3,"provider":"own","kind":"job","surge":1,"after":null}]}
{"at":28256,"input":{"crash":["now",117730]}}
{"at":33091,"input":{"exit":["zip-0",1]}}
{"at":33091,"input":{"exit":["zip-2",1]}}
{"at":34291,"input":{"revise":["db",1]}}
{"at":43245,"input":{"revise":["web",2]}}
{"at":61379,"input":{"exit":["train-1",0]}}
{"at":65046,"input":{"exit":["zip-1",1]}}
{"setup":{"host-nodes":6,"east":["db","zip"],"training":["rented",3],"ttl":["train",81],"restart-budget":[2,43],"site":"db","canary":["web",1],"stop-after":60}}
{"action":[60000,{"machines-fail":["transfer",248619]}]}
{"action":[66445,{"command":{"uncordon":"b"}}]}
{"action":[84951,{"command":{"migrate":["db","own"]}}]}
{"action":[244462,{"machines-fail":["transfer",64157]}]}
{"expect":"group/train: expired"}
{"expect":"the machine of train-1 is stopped"}
