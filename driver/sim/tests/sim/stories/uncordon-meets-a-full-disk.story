{"story":1,"seed":1799432584755040,"bug":null,"groups":[{"name":"db","count":2,"provider":"own","kind":"service","surge":0,"after":null}]}
{"at":10471,"input":{"exit":["train-0",1]}}
{"at":13292,"input":"full-disk"}
{"at":19987,"input":{"file":["db",4]}}
{"setup":{"host-nodes":2,"replace-after":null,"standing-orders":false,"overflow":["db"],"east":[],"fixed-port":[],"writer":null,"autoscale":null,"training":["own",2],"at-once":null,"matrix":false,"release-after":null,"idle-limit":null,"max-per-hour":108,"max-total":null,"ttl":null,"restart-budget":null,"window":[3,2],"supply":false,"site":null,"assets":null,"visitors":null,"backups":false,"backups-stop":false,"unfit-host":null,"shipped":"db","database":0,"crashing":null,"cluster":null,"caller":null,"edits":null,"secrets":false,"schedule":{"every":10,"replaces":false,"time-limit":null,"waits":false,"on-hosts":false},"canary":["db",1],"observation":11,"keeps-files":null,"stop-after":null,"cannot-stop":false}}
{"action":[4520,{"command":{"cordon":"a"}}]}
{"action":[29182,{"command":{"uncordon":"a"}}]}
{"expect":"confirmed: Uncordon(\"a\")"}
