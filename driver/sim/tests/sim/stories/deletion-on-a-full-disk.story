{"story":1,"seed":13207,"bug":null,"groups":[{"name":"app","count":1,"provider":"strict","kind":"job","surge":0,"after":null,"probed":true}]}
{"at":281873,"input":"full-disk"}
{"at":291459,"input":{"stop":"the run"}}
{"at":291557,"input":{"slow-disk":3510}}
{"expect":"the change is not stored yet"}
{"expect":"deletion confirmed"}
{"expect":"volume.data: removed"}
