{"story":1,"seed":13094,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"service","surge":1,"after":null}]}
{"setup":{"host-nodes":2,"replace-after":null,"overflow":["db"],"east":[],"fixed-port":[],"writer":null,"autoscale":["db",6],"training":null,"max-per-hour":144,"max-total":null,"ttl":["db",73],"restart-budget":[2,89],"window":null,"supply":true,"schedule":null,"canary":null,"keeps-files":"db"}}
{"action":[65000,{"load":7}]}
{"action":[70000,{"load":7}]}
{"action":[94384,{"command":"clear-expiry"}]}
{"action":[95000,{"load":null}]}
{"action":[100000,{"load":2}]}
{"expect":"Load(Some(7))"}
{"expect":"expired: reached its ttl"}
{"expect":"confirmed: ClearExpiry"}
{"expect":"Load(Some(2))"}
