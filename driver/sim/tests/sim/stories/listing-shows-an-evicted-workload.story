{"story":1,"seed":1,"bug":null,"groups":[{"name":"web","count":2,"provider":"strict","kind":"service","surge":1,"after":null,"probed":true}]}
{"setup":{"cluster":"strict"}}
{"at":20000,"input":{"mute":["web-0",110000]}}
{"action":[21000,{"evict":"web-0"}]}
{"at":125000,"input":{"mute":["web-1",1000]}}
{"expect":"its cluster sends it no traffic"}
