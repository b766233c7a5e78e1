"""Adds hooks (`hooks = true`) to local.py, which must be in the same directory and handles all other calls."""
import json, os, pathlib, signal, subprocess, sys
ask = json.load(sys.stdin)
node = pathlib.Path(os.environ.get("EXAMPLE_STATE", "exec-state")).resolve() / ask["run"] / ask.get("attempt", "")
hook, new = node / "hook", node / "hook.new"
last = json.loads(hook.read_text()) if hook.exists() else {"state": "none"}
def keep(**how): new.write_text(json.dumps({"key": ask["key"]} | how)) and new.rename(hook)
def run_hook(boot):  # records the hook before running it, and skips one that already succeeded
    if last.get("key") == ask["key"] and last.get("code") == 0: return {"ok": {}}
    keep(state="running")
    how = {"cwd": boot["workdir"] or node, "env": os.environ | boot["env"], "stdout": (node / "log").open("a")}
    try: done = subprocess.run(ask["argv"], timeout=ask["timeout_ms"] / 1000, **how).returncode
    except subprocess.TimeoutExpired: done = -signal.SIGKILL
    keep(state="exited", **({"code": done} if done >= 0 else {"signal": -done}))
    return {"error": {"class": "workload", "definite": True, "message": f"the hook exited with status {done}"}} if done else {"ok": {}}
def pass_on():
    plain = [sys.executable, pathlib.Path(__file__).with_name("local.py")]
    answer = json.loads(subprocess.check_output(plain, input=json.dumps(ask), text=True))
    if answer.get("ok", {}).get("present"): answer["ok"]["hook"] = last
    return answer
print(json.dumps(run_hook(ask["spec"]["boot"]) if ask["call"] == "run-hook" else pass_on()))
