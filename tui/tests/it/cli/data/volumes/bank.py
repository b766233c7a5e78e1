"""Moves money between the accounts of a SQLite database in the working directory, and answers HTTP.

With a FIFO `hold` beside this file, it has a child that cannot be stopped until that is opened. A pause then
lasts for as long as a test needs.
"""
import http.server, os, random, sqlite3, sys, threading, time

here = os.path.dirname(os.path.abspath(__file__))
hold = os.path.join(here, "hold")
if os.path.exists(hold) and os.fork() == 0:
    # The kernel stops no process that is waiting for its child to execute a program.
    os.posix_spawnp("true", ["true"], os.environ, file_actions=[(os.POSIX_SPAWN_OPEN, 0, hold, os.O_RDONLY, 0)])
    os._exit(0)

db = sqlite3.connect("bank.db", isolation_level=None)
db.executescript("""pragma synchronous = off; create table if not exists accounts (id integer primary key, balance, note);
    with recursive n(i) as (select 1 union all select i + 1 from n where i < 4000)
    insert or ignore into accounts select i, 100, zeroblob(3000) from n""")

server = http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), http.server.SimpleHTTPRequestHandler)
threading.Thread(target=server.serve_forever, daemon=True).start()
with open(os.path.join(here, "pid"), "w") as file:
    file.write(str(os.getpid()))

while True:
    db.executescript(f"""begin; update accounts set balance = balance - 1 where id = {random.randint(1, 100)};
        update accounts set balance = balance + 1 where id = {random.randint(3900, 4000)}; commit""")
    time.sleep(0.001)
