{"story":1,"seed":8614,"bug":null,"groups":[{"name":"db","count":4,"provider":"own","kind":"service","surge":1,"after":null},{"name":"web","count":2,"provider":"own","kind":"service","surge":0,"after":["db","ready"],"probed":true}]}
{"at":23069,"input":{"fault":["CancelBootstrap",{"refused":"invalid"}]}}
{"setup":{"host-nodes":1,"replace-after":null,"overflow":["db","web"],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"max-per-hour":288,"max-total":1,"ttl":null,"restart-budget":null,"window":null,"supply":false,"schedule":null,"canary":["web",1],"keeps-files":"db"}}
{"action":[39395,{"command":"clear-expiry"}]}
{"expect":"expired: reached max_total"}
{"expect":"on hold (cleanup.refused)"}
{"expect":"confirmed: ClearExpiry"}
