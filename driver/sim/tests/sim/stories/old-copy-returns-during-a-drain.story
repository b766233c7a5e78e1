{"story":1,"seed":1798619000970,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"service","surge":0,"after":null},{"name":"zip","count":1,"provider":"own","kind":"service","surge":1,"after":null,"probed":true}]}
{"setup":{"host-nodes":3,"replace-after":51,"overflow":["web"],"training":["own",1],"max-per-hour":144,"max-total":4,"restart-budget":[2,36],"keeps-files":"zip"}}
{"action":[74016,{"host-down":"a"}]}
{"action":[147618,{"command":{"drain":"b"}}]}
{"expect":"reappeared after it was replaced"}
{"expect":"confirmed: Drain"}
{"expect":"CreateLease of db-0 #3"}
