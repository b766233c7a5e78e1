{"story":1,"seed":1,"bug":null,"groups":[{"name":"app","count":3,"provider":"strict","kind":"service","surge":0,"after":null}]}
{"at":60000,"input":{"revise":["app",3]}}
{"at":62000,"input":{"rollback":"app"}}
{"expect":"volume.data: deletion confirmed"}
{"expect":"CreateLease of app-0 #2"}
{"expect":"confirmed: Rollback"}
{"expect":"is rolled back"}
