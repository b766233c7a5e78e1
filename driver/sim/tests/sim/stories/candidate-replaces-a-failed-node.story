{"story":1,"seed":32171,"bug":null,"groups":[{"name":"app","count":1,"provider":"strict","kind":"job","surge":1,"after":null}]}
{"at":2041,"input":{"revise":["app",2]}}
{"at":3124,"input":"blind-look"}
{"at":3723,"input":{"vanish":"app-0"}}
{"at":6341,"input":{"scale":["app",4]}}
{"at":7378,"input":{"scale":["app",4]}}
{"expect":"attempt 2: failed"}
{"expect":"app-0: failed"}
{"expect":"attempt 3 replaced attempt 1"}
