{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":1,"provider":"own","kind":"service","surge":0,"after":null}]}
{"setup":{"host-nodes":2}}
{"at":0,"input":{"fault":["BootstrapConvergenceObserved","late"]}}
{"action":[5000,{"host-down":"a"}]}
{"at":10000,"input":{"crash":["now",1000]}}
{"at":20000,"input":{"exit":["web-0",1]}}
{"action":[30000,{"host-up":"a"}]}
{"expect":"the outcome of confirming the start is unknown"}
{"expect":"host a is reachable again"}
{"expect":"swactor-joined -> failed"}
