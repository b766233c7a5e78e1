{"story":1,"seed":1799180000000884,"bug":null,"groups":[{"name":"db","count":3,"provider":"own","kind":"service","surge":0,"after":null,"probed":true},{"name":"web","count":3,"provider":"own","kind":"service","surge":1,"after":null}]}
{"at":2439,"input":{"slow-disk":4000}}
{"at":3109,"input":{"crash":["now",1]}}
{"at":11582,"input":{"crash":["during-effect",954]}}
{"at":21496,"input":{"revise":["db",1]}}
{"at":86643,"input":{"exit":["web-0",1]}}
{"setup":{"host-nodes":5,"replace-after":null,"standing-orders":true,"overflow":[],"east":["db","web"],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"crashing":null,"cluster":null,"caller":null,"edits":null,"secrets":true,"schedule":null,"canary":["db",1],"observation":null,"keeps-files":"web","stop-after":null,"cannot-stop":false}}
{"action":[3301,{"command":{"set-variable":2}}]}
{"action":[9733,{"command":{"set-variable":null}}]}
{"action":[19333,{"host-down":"a"}]}
{"action":[82716,{"command":{"drain":"b"}}]}
{"action":[83898,{"host-up":"a"}]}
{"expect":"the canary is ready"}
{"expect":"the update has failed: web-0"}
