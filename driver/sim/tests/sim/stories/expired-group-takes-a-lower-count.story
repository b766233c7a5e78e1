{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":3,"provider":"rented","kind":"service","surge":0,"after":null}]}
{"setup":{"ttl":["web",30]}}
{"at":60000,"input":{"scale":["web",3]}}
{"at":70000,"input":{"scale":["web",2]}}
{"expect":"it reached ttl): Scale(\"web\", 3)"}
{"expect":"confirmed: Scale(\"web\", 2)"}
{"expect":"confirmed: ClearExpiry"}
{"expect":"2 of 2 nodes ready"}
