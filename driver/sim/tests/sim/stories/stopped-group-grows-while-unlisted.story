{"story":1,"seed":1799393480282092,"bug":null,"groups":[{"name":"db","count":1,"provider":"strict","kind":"service","surge":0,"after":null,"probed":true}]}
{"at":19849,"input":{"stop":"db"}}
{"at":42411,"input":{"revise":["db",2]}}
{"at":55931,"input":{"listing":["strict",{"slow":8}]}}
{"at":55931,"input":{"listing":["strict","failed"]}}
{"at":57785,"input":{"scale":["db",0]}}
{"at":71395,"input":{"scale":["db",1]}}
{"setup":{"host-nodes":1,"replace-after":null,"standing-orders":false,"overflow":[],"east":[],"fixed-port":[],"writer":null,"autoscale":["db",4],"training":null,"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":null,"max-total":null,"ttl":null,"restart-budget":null,"window":null,"supply":false,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":null,"database":null,"crashing":null,"cluster":null,"caller":null,"edits":null,"secrets":true,"schedule":{"every":10,"replaces":false,"time-limit":3,"waits":false,"on-hosts":false},"canary":null,"observation":15,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[295000,{"load":4}]}
{"expect":"confirmed: Scale(\"db\", 1)"}
