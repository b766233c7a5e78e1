{"story":1,"seed":1,"bug":null,"groups":[]}
{"setup":{"stop-after":60,"training":["rented",3],"at-once":1}}
{"at":30000,"input":{"exit":["train-0",0]}}
{"at":33000,"input":{"crash":["now",5000]}}
{"at":90000,"input":{"exit":["train-1",0]}}
{"at":150000,"input":{"exit":["train-2",0]}}
{"expect":"its machine goes to train-1"}
{"expect":"its machine goes to train-2"}
{"expect":"DestroyLease of train-2 #1"}
