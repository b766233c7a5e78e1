{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":2,"provider":"rented","kind":"service","surge":0,"after":null}]}
{"setup":{"stop-after":60,"max-total":7}}
{"at":20000,"input":{"crash":["now",250000]}}
{"at":21000,"input":{"exit":["web-0",1]}}
{"action":[22000,{"machines-fail":["start",350000]}]}
{"action":[280000,{"command":"clear-expiry"}]}
{"at":450000,"input":"blind-look"}
{"expect":"stops itself"}
{"expect":"confirmed: ClearExpiry"}
{"expect":"started its stopped machine"}
