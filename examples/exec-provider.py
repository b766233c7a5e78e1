"""An exec provider that only rents machines. Levelhead runs the workloads on them through SSH.

Use it with `bootstrap = "ssh"`; see docs/reference/providers/exec.md. It lends out the machines that
machines.txt lists. To use a cloud instead, rewrite the three methods of Pool.
"""

import fcntl
import json
import sys
from pathlib import Path
from typing import Any, Optional
from urllib.parse import urlsplit

Json = dict[str, Any]


class Pool:
    """The backend. A machine has an id, an SSH address and the tags that it was rented with."""

    def __init__(self) -> None:
        self.directory = Path("rented")
        self.directory.mkdir(mode=0o700, exist_ok=True)
        # Levelhead makes several calls at once.
        self.lock = (self.directory / "lock").open("w")
        fcntl.flock(self.lock, fcntl.LOCK_EX)

    def rented(self) -> list[Json]:
        """Returns all rented machines. It must raise an error if it cannot see them all."""
        return [json.loads(path.read_text()) for path in self.directory.glob("*.json")]

    def rent(self, tags: Json) -> Optional[Json]:
        """Rents a machine and tags it in the same step. Returns None if none is free."""
        taken = {machine["address"] for machine in self.rented()}
        free = [line for line in Path("machines.txt").read_text().split() if line not in taken]
        if not free:
            return None
        machine = {"id": f"vm-{tags['attempt'][:8]}", "address": free[0], "tags": tags}
        draft = self.directory / "draft"
        draft.write_text(json.dumps(machine))
        draft.rename(self.directory / f"{machine['id']}.json")
        return machine

    def release(self, machine: Json) -> None:
        """Ends the rental."""
        (self.directory / f"{machine['id']}.json").unlink()


def describe(machine: Json) -> Json:
    """A machine as Levelhead expects it: its tags, its lease and its SSH address."""
    address = urlsplit(f"ssh://{machine['address']}")
    return machine["tags"] | {
        "lease": {"id": machine["id"], "handle": {"ssh_user": address.username or "root"}},
        "endpoint": {"host": address.hostname, "ports": {"ssh": address.port or 22}},
    }


def refuse(error_class: str, message: str) -> Json:
    """An error after which nothing has changed."""
    return {"error": {"class": error_class, "definite": True, "message": message}}


def answer(request: Json, pool: Pool) -> Json:
    call = request["call"]
    ours = [machine for machine in pool.rented() if machine["tags"]["run"] == request["run"]]
    if call == "list-owned":
        return {"ok": {"complete": True, "owned": [describe(machine) for machine in ours]}}

    # Any call may be repeated, so each one starts from the machine that the attempt already has.
    machine = next((one for one in ours if one["tags"]["attempt"] == request["attempt"]), None)
    if call == "create-lease":
        tags = {name: request[name] for name in ("run", "slot", "attempt", "fence", "revision")}
        machine = machine or pool.rent(tags)
        return {"ok": describe(machine)} if machine else refuse("capacity", "no machine is free")
    if call == "lookup-endpoint":
        return {"ok": describe(machine)} if machine else refuse("not-found", "it was released")
    if call == "inspect":
        return {"ok": describe(machine) | {"present": True} if machine else {"present": False}}
    if call == "destroy-lease":
        if machine:
            pool.release(machine)
        return {"ok": {}}
    return refuse("invalid", f'{call} is not implemented; set bootstrap = "ssh"')


if __name__ == "__main__":
    print(json.dumps(answer(json.load(sys.stdin), Pool())))
