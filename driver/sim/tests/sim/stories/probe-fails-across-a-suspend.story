{"story":1,"seed":1798620001971,"bug":null,"groups":[{"name":"app","count":2,"provider":"lax","kind":"service","surge":0,"after":null},{"name":"web","count":2,"provider":"lax","kind":"service","surge":1,"after":null,"probed":true},{"name":"zip","count":1,"provider":"lax","kind":"job","surge":0,"after":null,"probed":true}]}
{"at":2610,"input":{"crash":["now",4576]}}
{"at":7006,"input":{"revise":["zip",2]}}
{"at":9973,"input":{"ill":["web-1",67533]}}
{"at":11144,"input":{"clock":31654}}
{"at":17538,"input":{"rollback":"app"}}
{"expect":"the clock advanced 31 s"}
