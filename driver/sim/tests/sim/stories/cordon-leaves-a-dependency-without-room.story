{"story":1,"seed":1798620000670,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"job","surge":1,"after":null,"probed":true},{"name":"web","count":4,"provider":"own","kind":"service","surge":0,"after":["db","completed"],"probed":true}]}
{"at":48487,"input":{"exit":["db-0",1]}}
{"setup":{"host-nodes":2,"overflow":["web"],"training":["rented",1],"max-total":8,"window":[2,1],"site":"web","stop-after":60}}
{"action":[47168,{"command":{"cordon":"a"}}]}
{"expect":"db-0: waiting for a place: own/a is cordoned"}
{"expect":"confirmed: Uncordon"}
