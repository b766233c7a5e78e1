{"story":1,"seed":1799136893869091,"bug":null,"groups":[{"name":"worker","count":1,"provider":"strict","kind":"service","surge":0,"after":null},{"name":"mailer","count":1,"provider":"strict","kind":"service","surge":1,"after":null}]}
{"setup":{"crashing":99,"secrets":true}}
{"action":[345000,{"edit":["mailer",null]}]}
{"action":[345000,{"command":"up"}]}
{"action":[390000,{"edit":["worker",9]}]}
{"action":[390000,{"edit":["mailer",9]}]}
{"action":[390000,{"command":"up"}]}
{"action":[435000,{"command":{"restore":null}}]}
{"expect":"release 3 by somebody: rolled back"}
{"expect":"mailer-0: removed"}
