{"story":1,"seed":1799180000000860,"bug":null,"groups":[{"name":"db","count":1,"provider":"strict","kind":"service","surge":0,"after":null}]}
{"at":92828,"input":{"scale":["db",0]}}
{"at":97521,"input":{"slow-disk":4000}}
{"at":101126,"input":{"revise":["db",2]}}
{"setup":{"host-nodes":null,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":"db","autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":[1,40],"window":[2,1],"supply":true,"site":null,"assets":null,"visitors":null,"backups":true,"backups-stop":true,"unfit-host":null,"shipped":null,"database":null,"crashing":null,"cluster":null,"caller":null,"edits":null,"secrets":true,"schedule":null,"canary":null,"observation":null,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[100253,{"command":{"set-variable":2}}]}
{"action":[105377,{"command":{"restore":2}}]}
{"expect":"release 3 by the config file: deployed"}
{"expect":"confirmed: Restore(Some(2))"}
