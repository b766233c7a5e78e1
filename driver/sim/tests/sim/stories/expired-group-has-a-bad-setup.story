{"story":1,"seed":1798618000032,"bug":null,"groups":[{"name":"web","count":1,"provider":"rented","kind":"job","surge":0,"after":null}]}
{"at":120932,"input":{"revise":["web",2]}}
{"setup":{"host-nodes":2,"replace-after":49,"overflow":["db"],"training":["rented",1],"max-per-hour":216,"max-total":5,"ttl":["web",123],"shipped":"web"}}
{"expect":"expired: reached"}
{"expect":"confirmed: ClearExpiry"}
