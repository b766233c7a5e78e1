{"story":1,"seed":1799160000000171,"bug":null,"groups":[{"name":"app","count":2,"provider":"strict","kind":"service","surge":1,"after":null,"probed":true}]}
{"at":3056,"input":{"revise":["app",1]}}
{"at":3750,"input":{"revise":["app",0]}}
{"at":4606,"input":{"file":["app",4]}}
{"at":10186,"input":{"revise":["app",1]}}
{"at":12807,"input":{"crash":["now",1508]}}
{"at":13369,"input":{"clock":-151667}}
{"expect":"release 3 by somebody: deployed"}
