"""The exec protocol for a cloud that rents machines. See docs/reference/providers/exec.md."""

import json
import sys
from argparse import ArgumentParser, Namespace
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Protocol, runtime_checkable

Json = dict[str, Any]
Tags = dict[str, str]
PREFIX = "levelhead-"


@dataclass
class Failure(Exception):
    error_class: str
    message: str
    definite: bool = True
    """True only if the call changed nothing. A wrong promise leaks a machine."""


@dataclass
class Offer:
    """A machine type: its dollars per hour, and its size under the keys of `spec.shape`."""

    price: float
    size: dict[str, float]


@dataclass
class Machine:
    id: str
    address: str | None
    tags: Tags
    handle: dict[str, str] = field(default_factory=dict)
    can_stop: bool = False
    """True if its cloud is `Stoppable`."""
    stopped: bool = False


class Cloud(Protocol):
    def backend_id(self) -> str:
        """Identifies the account, so that other credentials do not make the machines look gone."""

    def offer(self, machine_type: str) -> Offer:
        """Looks up a machine type."""

    def find(self, tags: Tags) -> list[Machine]:
        """Returns every machine that has these tags, or raises an error."""

    def get(self, machine_id: str) -> Machine | None:
        """Returns None only if the cloud confirms that it has no such machine."""

    def create(self, attempt: str, machine_type: str, shape: Json, tags: Tags) -> Machine:
        """Rents at most one machine per attempt, even if `find` does not show the first yet."""

    def destroy(self, lease: Json) -> None:
        """Ends the rental. Succeeds if it has already ended."""


@runtime_checkable
class Stoppable(Protocol):
    """A cloud that does not bill a stopped machine, apart from its disk."""

    def stop(self, machine_id: str) -> None:
        """Stops a machine and keeps its disk. Succeeds if it is stopped already."""

    def start(self, machine_id: str) -> None:
        """Starts a machine. Succeeds if it runs already."""


def tags_of(request: Json, *names: str) -> Tags:
    return {PREFIX + name: str(request[name]) for name in names}


def describe(machine: Machine) -> Json:
    def tag(name: str) -> str:
        return machine.tags[PREFIX + name]

    handle = machine.handle | {"ssh_user": tag("user")}
    lease = {
        "id": machine.id,
        "handle": handle,
        "price_per_hour": "0" if machine.stopped else tag("price"),
        "can_stop": machine.can_stop,
        "stopped": machine.stopped,
    }
    return {
        "slot": tag("slot"),
        "attempt": tag("attempt"),
        "fence": int(tag("fence")),
        "revision": tag("revision-1") + tag("revision-2"),
        "lease": lease,
        "endpoint": {"host": machine.address, "ports": {"ssh": 22}} if machine.address else None,
    }


def rent(cloud: Cloud, request: Json, options: Namespace) -> Machine:
    shape = request["spec"]["shape"]
    if not shape["image"]:
        raise Failure("invalid", f"the group {request['group']} has no image; set shape.image")
    name = shape["labels"].get("type", options.type)
    offer = cloud.offer(name)
    if offer.price > options.max_price:
        raise Failure("invalid", f"{name} costs ${offer.price:g}/h; raise --max-price and max_price")
    for key, amount in offer.size.items():
        if (shape[key] or 0) > amount:
            problem = f"{name} has {amount:.0f} {key}, and the group needs {shape[key]}"
            raise Failure("invalid", f"{problem}; set shape.labels.type to a larger type")
    tags = tags_of(request, "run", "slot", "attempt", "fence") | {
        PREFIX + "price": f"{offer.price:.6f}",
        PREFIX + "user": options.user,
        # A revision is longer than the 63 characters that some clouds allow in a tag.
        PREFIX + "revision-1": request["revision"][:32],
        PREFIX + "revision-2": request["revision"][32:],
    }
    return cloud.create(request["attempt"], name, shape, tags)


def answer(cloud: Cloud, request: Json, options: Namespace) -> Json:
    call = request["call"]
    if call == "list-owned":
        machines = cloud.find(tags_of(request, "run"))
        return {"complete": True, "owned": [describe(machine) for machine in machines]}

    if request.get("lease"):
        machine = cloud.get(request["lease"]["id"])
    else:
        machine = next(iter(cloud.find(tags_of(request, "run", "attempt"))), None)
    if call == "inspect":
        return describe(machine) | {"present": True} if machine else {"present": False}
    if machine and describe(machine)["fence"] > request["fence"]:
        raise Failure("fenced", f"a newer driver created {machine.id}")
    if call == "create-lease":
        return describe(machine or rent(cloud, request, options))
    if call == "lookup-endpoint":
        # A new machine may not be visible yet, and `not-found` would mean that it is gone.
        return describe(machine) if machine else {"endpoint": None}
    if call == "destroy-lease":
        cloud.destroy(request["lease"])
        return {}
    if call == "stop-lease" and isinstance(cloud, Stoppable):
        cloud.stop(request["lease"]["id"])
        return {}
    if call == "start-lease" and isinstance(cloud, Stoppable):
        cloud.start(request["lease"]["id"])
        return {}
    raise Failure("invalid", f'{call} is not implemented; set bootstrap = "ssh"')


def serve(
    parser: ArgumentParser,
    connect: Callable[[Namespace], Cloud],
    classify: Callable[[Exception], Failure],
) -> None:
    """Answers the request on stdin. `classify` translates the errors of the cloud's client."""
    parser.add_argument("--type", required=True, help="the default machine type")
    parser.add_argument("--key", required=True, help="the name of your SSH key in the cloud")
    parser.add_argument("--max-price", required=True, type=float, help="in dollars per hour")
    parser.add_argument("--user", default="root", help="the image's SSH user")
    options, request = parser.parse_args(), json.load(sys.stdin)
    body: Json = {}
    try:
        cloud = connect(options)
        body["backend_id"] = cloud.backend_id()
        print(json.dumps({"ok": body | answer(cloud, request, options)}))
    except Exception as error:
        failure = error if isinstance(error, Failure) else classify(error)
        body |= {"class": failure.error_class, "definite": failure.definite}
        print(json.dumps({"error": body | {"message": failure.message}}))
