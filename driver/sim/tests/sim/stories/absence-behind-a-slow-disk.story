{"story":1,"seed":6778,"bug":null,"groups":[{"name":"web","count":1,"provider":"own","kind":"service","surge":0,"after":null}]}
{"at":999,"input":{"crash":["before-effect",1297]}}
{"at":2154,"input":{"slow-disk":3180}}
{"setup":{"host-nodes":3,"replace-after":null,"overflow":[],"east":["db"],"fixed-port":[],"writer":"web","autoscale":null,"training":["rented",3],"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"schedule":{"every":10,"replaces":false,"time-limit":null},"canary":null,"keeps-files":null}}
{"action":[269554,{"command":{"run":"cron"}}]}
{"expect":"SlowDisk"}
{"expect":"driver 1 starts"}
{"expect":"web-0: the outcome of confirming the start is unknown"}
{"expect":"train-0: completed"}
