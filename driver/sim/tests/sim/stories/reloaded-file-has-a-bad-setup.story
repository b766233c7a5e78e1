{"story":1,"seed":1798618000716,"bug":null,"groups":[{"name":"zip","count":1,"provider":"own","kind":"service","surge":1,"after":null,"probed":true}]}
{"at":121014,"input":{"revise":["zip",2]}}
{"at":239999,"input":{"crash":["after-commit",28474]}}
{"setup":{"host-nodes":3,"replace-after":20,"overflow":["zip"],"max-per-hour":36,"restart-budget":[1,66],"shipped":"zip","schedule":{"every":10,"replaces":false,"time-limit":11,"waits":false},"keeps-files":"zip"}}
{"action":[247507,{"command":{"run":"cron"}}]}
{"expect":"driver 1 has run the setup of zip"}
{"expect":"was not applied"}
