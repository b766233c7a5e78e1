"""An exec provider: nodes are local processes under $EXAMPLE_STATE. See docs/reference/providers/exec.md."""
import fcntl, json, os, pathlib, shutil, signal, socket, subprocess, sys, time
ask = json.load(sys.stdin)
node = pathlib.Path(os.environ.get("EXAMPLE_STATE", "exec-state")).resolve() / ask["run"] / ask.get("attempt", "")
facts, new, lock, pid, code = (node / name for name in ("facts.json", "new", "lock", "pid", "code"))
WRAP = 'exec 2>&1; trap : TERM; rm -f "$0/code"; printf $$ > "$0/new"; mv "$0/new" "$0/pid"; "$@"; echo $? > "$0/code"'
def create():  # idempotent: a retry returns the existing lease
    if node.mkdir(parents=True, exist_ok=True) or not facts.exists():
        free = [(name, socket.create_server(("127.0.0.1", 0))) for name in ask["spec"]["boot"]["ports"]]
        where = {"host": "127.0.0.1", "ports": {name: server.getsockname()[1] for name, server in free}}
        mine = {key: ask[key] for key in ("slot", "attempt", "fence", "revision")} | {"lease": {"id": ask["attempt"]}}
        new.write_text(json.dumps(mine | {"endpoint": where})) and new.rename(facts)
    return json.loads(facts.read_text())
def runs():  # every workload process holds the lock, so this is safe against pid reuse
    try: return pid.exists() and fcntl.flock(lock.open("a"), fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError: return True
def inspect():
    if not facts.exists(): return {"present": False}
    work = {"state": "running" if runs() else "exited" if pid.exists() else "absent"}
    if pid.exists(): work |= {"handle": {"pid": pid.read_text()}, "code": int(code.read_text()) if code.exists() else None}
    return json.loads(facts.read_text()) | {"present": True, "workload": work}
def start(boot):  # idempotent: a retry returns the existing pid
    how = {"cwd": boot["workdir"] or node, "env": os.environ | boot["env"], "stdout": (node / "log").open("a")}
    for test in [] if pid.exists() else boot["verify"]:
        subprocess.run(test["argv"], check=True, timeout=test["timeout_ms"] / 1000, **how)
    if not pid.exists() and not fcntl.flock(held := lock.open("a"), fcntl.LOCK_EX):
        subprocess.Popen(["sh", "-c", WRAP, node, *boot["command"]], start_new_session=True, pass_fds=[held.fileno()], **how)
    while not pid.exists(): time.sleep(0.01)
    return {"handle": {"pid": pid.read_text()}}
def end():
    for how, wait in ((signal.SIGTERM, ask.get("grace_ms", 0) / 1000), (signal.SIGKILL, 5)):
        if runs(): os.killpg(int(pid.read_text()), how)
        while runs() and (wait := wait - 0.02) > 0: time.sleep(0.02)
    return sys.exit("the workload is still running after SIGKILL") if runs() else pid.unlink(missing_ok=True) or {}
def owned(): return {"complete": True, "owned": [json.loads(one.read_text()) for one in node.glob("*/facts.json")]}
CALLS = {"create-lease": create, "lookup-endpoint": inspect, "inspect": inspect, "list-owned": owned,
         "start-bootstrap": lambda: start(ask["spec"]["boot"]), "cancel-bootstrap": end, "complete-bootstrap": dict,
         "destroy-lease": lambda: end() or shutil.rmtree(node, ignore_errors=True) or {}}
try: print(json.dumps({"ok": CALLS[ask["call"]]()}))
except subprocess.SubprocessError as why: print(json.dumps({"error": {"class": "workload", "definite": True, "message": str(why)}}))
