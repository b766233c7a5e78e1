{"story":1,"seed":1799514140263183,"bug":null,"groups":[{"name":"app","count":3,"provider":"lax","kind":"service","surge":0,"after":null,"probed":true}]}
{"at":117,"input":{"revise":["app",3]}}
{"at":305,"input":{"crash":["after-effect",185]}}
{"at":21794,"input":{"revise":["app",1]}}
{"at":22328,"input":{"fault":["StartBootstrap","denied-done"]}}
{"at":26921,"input":{"crash":["before-effect",2924]}}
{"at":28942,"input":{"clock":-141723}}
{"expect":"driver 2 starts with fence 4"}
{"expect":"driver 2 sends CancelBootstrap of app-0 #5"}
