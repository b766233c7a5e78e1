{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":1,"provider":"strict","kind":"service","surge":0,"after":null}]}
{"at":0,"input":{"fault":["StartBootstrap","late"]}}
{"at":10000,"input":{"stall":20000}}
{"at":40000,"input":"blind-look"}
{"expect":"with fault Late"}
{"expect":"deadlines were extended"}
{"expect":"the outcome of starting the workload is unknown"}
