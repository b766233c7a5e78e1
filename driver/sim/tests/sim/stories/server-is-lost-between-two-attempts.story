{"story":1,"seed":1798850000000065,"bug":null,"groups":[{"name":"web","count":1,"provider":"own","kind":"service","surge":0,"after":null}]}
{"at":14440,"input":{"takeover":17121}}
{"at":17123,"input":{"revise":["web",1]}}
{"at":33412,"input":{"restart":"web"}}
{"at":41372,"input":{"crash":["after-effect",3708]}}
{"at":61045,"input":{"exit":["web-0",1]}}
{"at":61977,"input":{"quit":1187}}
{"at":64438,"input":{"crash":["after-commit",1]}}
{"at":78579,"input":"blind-look"}
{"setup":{"host-nodes":3,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":null,"at-once":null,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"site":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"atomic-off":true,"edits":null,"secrets":false,"schedule":null,"canary":null,"keeps-files":null,"stop-after":null}}
{"action":[63609,"lose-server"]}
{"expect":"change 1 by somebody"}
