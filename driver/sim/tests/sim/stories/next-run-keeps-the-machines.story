{"story":1,"seed":1,"bug":null,"groups":[]}
{"setup":{"stop-after":60,"training":["rented",2],"release-after":100}}
{"at":30000,"input":{"exit":["train-0",0]}}
{"at":30000,"input":{"exit":["train-1",0]}}
{"at":60000,"input":{"revise":["train",1]}}
{"expect":"keeping its machine for the next run"}
{"expect":"StartBootstrap of train-0 #2"}
