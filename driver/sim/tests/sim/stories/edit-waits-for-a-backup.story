{"story":1,"seed":1798820000000017,"bug":null,"groups":[{"name":"db","count":1,"provider":"own","kind":"service","surge":0,"after":null},{"name":"web","count":1,"provider":"strict","kind":"service","surge":1,"after":null}]}
{"at":75269,"input":{"revise":["db",1]}}
{"at":122531,"input":{"revise":["db",2]}}
{"at":198274,"input":{"slow-disk":1348}}
{"at":198988,"input":{"quit":1885}}
{"at":200412,"input":{"revise":["db",3]}}
{"at":339399,"input":{"crash":["now",1000]}}
{"at":372149,"input":{"scale":["web",0]}}
{"at":467952,"input":"blind-look"}
{"at":489566,"input":{"crash":["now",1000]}}
{"at":550421,"input":"blind-look"}
{"setup":{"host-nodes":2,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":"db","autoscale":null,"training":null,"at-once":null,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"site":null,"visitors":null,"backups":true,"backups-stop":true,"unfit-host":"c","shipped":null,"atomic-off":true,"secrets":false,"schedule":null,"canary":null,"keeps-files":null,"stop-after":null}}
{"action":[55258,{"command":{"move-volume":"b"}}]}
{"action":[100352,{"command":{"move-volume":"b"}}]}
{"action":[153630,{"command":{"move-volume":"a"}}]}
{"action":[334510,{"command":{"data":"restore"}}]}
{"action":[345947,{"command":{"data":"snapshot"}}]}
{"action":[360782,{"command":{"data":"restore"}}]}
{"action":[372149,{"command":{"data":"cancel"}}]}
{"action":[372208,{"command":{"data":{"delete-slot-data":"web-0"}}}]}
{"action":[473937,{"command":{"move-volume":"c"}}]}
{"expect":"db-0 is stopped for a backup of data"}
{"expect":"release 4 by the config file: deployed"}
{"expect":"move of data to host c: failed"}
