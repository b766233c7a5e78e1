{"story":1,"seed":1799136893869059,"bug":null,"groups":[{"name":"worker","count":1,"provider":"strict","kind":"service","surge":1,"after":null},{"name":"mailer","count":1,"provider":"strict","kind":"service","surge":1,"after":null}]}
{"setup":{"crashing":99,"secrets":true}}
{"action":[30000,{"edit":["worker",1]}]}
{"action":[30000,{"command":"up"}]}
{"action":[75000,{"edit":["mailer",2]}]}
{"action":[75000,{"command":"up"}]}
{"action":[120000,{"command":{"restore":null}}]}
{"action":[165000,{"command":{"rolling-restart":"worker"}}]}
{"action":[210000,{"command":{"set-variable":99}}]}
{"action":[255000,{"command":"up"}]}
{"action":[300000,{"command":{"restore":6}}]}
{"expect":"release 6 by somebody: failed"}
{"expect":"confirmed: Restore(Some(6))"}
