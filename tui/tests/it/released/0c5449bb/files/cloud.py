"""An exec provider whose machines are JSON files in the folder that its argument names.

A machine costs $0.50 an hour. The command `crash` exits at once, and `refuse` cannot be started.
The latest request of each call and slot is saved in ./requests. It avoids pathlib, which is slow to import.
"""

import json
import os
import sys

request = json.load(sys.stdin)
call, folder = request["call"], sys.argv[1]
path = f"{folder}/{request.get('attempt')}.json"


def read(file: str) -> dict | None:
    try:
        with open(file) as opened:
            return json.load(opened)
    except FileNotFoundError:
        return None


def write(file: str, value: dict) -> None:
    os.makedirs(os.path.dirname(file), exist_ok=True)
    with open(f"{file}.{os.getpid()}", "w") as opened:
        json.dump(value, opened)
    os.rename(opened.name, file)


write(f"requests/{call}.{request.get('slot', 'run')}", request)
machine, answer = read(path), {}
command = request.get("spec", {}).get("boot", {}).get("command")
if call == "list-owned":
    names = sorted(os.listdir(folder)) if os.path.isdir(folder) else []
    owned = [read(f"{folder}/{name}") for name in names if name.endswith(".json")]
    answer = {"complete": True, "owned": [machine for machine in owned if machine]}
elif call in ("inspect", "lookup-endpoint"):
    answer = {"present": machine is not None, **(machine or {})}
elif call == "destroy-lease":
    if machine:
        os.remove(path)
elif call == "logs":
    line = {"text": "listening", "time_us": 1769851800000000, "stream": "stderr"}
    answer = {"lines": [] if request.get("cursor") else [line], "cursor": "1"}
elif command == ["refuse"]:
    print(json.dumps({"error": {"class": "invalid", "definite": True, "message": "not offered"}}))
    sys.exit()
elif call not in ("complete-bootstrap", "run-hook"):
    if machine is None:
        machine = {key: request[key] for key in ("slot", "attempt", "fence", "revision")}
        machine["lease"] = {
            "id": f"vm-{request['slot']}-{request['ordinal']}",
            "price_per_hour": 0.5,
        }
        machine["endpoint"] = {"host": "127.0.0.1", "ports": {"http": 9000 + request["index"]}}
    if call == "start-bootstrap":
        answer = {"handle": {"session": str(request["session"])}}
        crashed = {"state": "exited", "code": 3, "tail": "out of memory"}
        machine["workload"] = crashed if command == ["crash"] else {"state": "running", **answer}
    else:
        machine["workload"] = {"state": "absent"}
        answer = machine if call == "create-lease" else {}
    write(path, machine)

print(json.dumps({"ok": {"backend_id": folder, **answer}}))
