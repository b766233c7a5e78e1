{"story":1,"seed":1798618000186,"bug":null,"groups":[{"name":"db","count":4,"provider":"own","kind":"service","surge":1,"after":null},{"name":"web","count":1,"provider":"rented","kind":"service","surge":0,"after":["db","started"],"probed":true}]}
{"at":139172,"input":{"revise":["db",1]}}
{"setup":{"host-nodes":2,"replace-after":33,"east":["db"],"max-per-hour":72,"ttl":["web",38],"supply":true,"site":"db","canary":["web",1],"stop-after":60}}
{"expect":"would wait for ever"}
{"expect":"confirmed: ClearExpiry"}
