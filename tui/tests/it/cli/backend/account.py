"""An exec provider whose account is the directory in its first argument. Each machine is a JSON file there.

Optional files in the account change its behaviour: `id` is reported as `backend_id`, `prefix` starts each lease id,
`price` is the hourly price of new leases, `refuse` names a call that fails, and the JSON list in `extra` is added to
listings. `stall` names a call that waits until that file is gone, and `partial` marks no listing as complete.
With `key`, each call fails unless the variable `KEY` has that value. Each request is appended to `requests`.
"""
import json
import os
import pathlib
import sys
import time

request = json.load(sys.stdin)
account = pathlib.Path(sys.argv[1]).resolve()
with open(account / "requests", "a") as log:
    log.write(json.dumps({key: value for key, value in request.items() if key != "secrets"}) + "\n")


def setting(name):
    try:
        return (account / name).read_text()
    except FileNotFoundError:
        return None


def machines():
    found = []
    for path in account.glob("*.json"):
        try:
            found.append(json.loads(path.read_text()))
        except FileNotFoundError:
            pass
    return found


def save(machine):
    draft = account / f"{machine['attempt']}.new"
    draft.write_text(json.dumps(machine))
    draft.rename(draft.with_suffix(".json"))
    return machine


def answer(call):
    if call == "list-owned":
        return {"complete": setting("partial") is None, "owned": machines() + json.loads(setting("extra") or "[]")}
    machine = next((m for m in machines() if m["attempt"] == request["attempt"]), None)
    if call == "create-lease":
        name = f"{setting('prefix') or ''}{request['slot']}-{request['attempt'][:8]}"
        return machine or save(
            {key: request[key] for key in ("slot", "attempt", "fence")}
            | {"lease": {"id": name, "handle": {"ssh_key": request["group"]}, "price_per_hour": setting("price")}}
            | {"endpoint": {"host": "127.0.0.1"}, "workload": {"state": "absent"}}
        )
    lease = request.get("lease")
    if machine and lease and any(lease[key] != machine["lease"][key] for key in ("id", "handle")):
        sys.exit("the lease was rewritten")
    if call in ("inspect", "lookup-endpoint"):
        return machine | {"present": True} if machine else {"present": False}
    if not machine:
        return None
    if call == "start-bootstrap":
        handle = {"session": str(request["session"])}
        save(machine | {"workload": {"state": "running", "handle": handle}})
        return {"handle": handle}
    if call == "cancel-bootstrap":
        save(machine | {"workload": {"state": "absent"}})
        return {"killed": setting("stubborn") is not None}
    if call == "destroy-lease":
        (account / f"{machine['attempt']}.json").unlink()
    return {}


while setting("stall") == request["call"]:
    time.sleep(0.05)
if setting("refuse") == request["call"] or setting("key") not in (None, os.environ.get("KEY")):
    print(json.dumps({"error": {"class": "auth", "definite": True}}))
    sys.exit()
result = answer(request["call"])
kind, body = ("error", {"class": "not-found", "definite": True}) if result is None else ("ok", result)
print(json.dumps({kind: body | {"backend_id": setting("id")}}))
