"""Runs a scenario with a `levelhead` binary, to record its output or to compare it with a record.

    run.py check RELEASE BINARY [SCENARIO...]
    run.py record RELEASE BINARY [SCENARIO...]     writes RELEASE/expected, from several runs
    run.py store RELEASE BINARY [SCENARIO...]      writes RELEASE/stored; record again afterwards
    run.py upgrade RELEASE BINARY --driver OLD [SCENARIO...]     runs the scripts in RELEASE/upgrade

A release may also record a scenario of an earlier one. `check` compares one run with the records of all releases.

Only the binary of RELEASE may record or store. In an upgrade, the function `old` runs the binary of
--driver. It needs root: see sandbox.sh.
"""

import argparse
import gzip
import json
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from copy import deepcopy
from functools import reduce
from pathlib import Path

from pattern import Json, compare, loosen, merge

HERE = Path(__file__).resolve().parent
TIMEOUT_SECONDS = 900
# The releases up to 0.1.2 print this version, and all records have it.
RECORDED_VERSION = "0.1.0"
LATER_RELEASES = ["0.1.3", "0.1.4"]
VERSION = re.findall(r'^version = "(.+)"', (HERE.parents[4] / "Cargo.toml").read_text(), re.M)[0]
Steps = dict[str, tuple[str, Json]]

# The default keys that changed when the console got one row of tabs. Settings that name them still load.
REBOUND = {
    *(f"keys.panes.{name}" for name in ("groups", "fleet", "passes", "events", "holds")),
    *(f"keys.nodes.{name}" for name in ("services", "hosts", "volumes", "history")),
    *(f"keys.nodes.list-{name}" for name in ("jobs", "problems")),
    "keys.prompt.switch",
}


def read_output(file: Path) -> str:
    """The text of a file, with the recorded version in place of a later one."""
    text = file.read_text()
    for version in [*LATER_RELEASES, VERSION]:
        text = text.replace(f'"{version}"', f'"{RECORDED_VERSION}"')
    return text


def parse(file: Path) -> Json:
    """A JSON value, a list for JSON lines, or else only the fact that there is text."""
    text = read_output(file).strip() if file.exists() else ""
    try:
        return json.loads(text) if text else None
    except ValueError:
        try:
            return [json.loads(line) for line in text.splitlines()]
        except ValueError:
            return "$string"


def read_step(stem: Path) -> tuple[str, str, Json]:
    kind, code, name = stem.with_suffix(".step").read_text().rstrip("\n").split(" ", 2)
    name = re.sub(r"\b[0-9a-f]{64}\b", "HASH", name)[:120]
    if kind == "words":
        return (
            name,
            kind,
            {"$includes": sorted(set(read_output(stem.with_suffix(".out")).splitlines()))},
        )
    out, err = (parse(stem.with_suffix(suffix)) for suffix in (".out", ".err"))
    step = {"code": int(code), "out": out, "err": err if isinstance(err, dict) else None}
    return name, kind, {key: value for key, value in step.items() if value is not None}


def play(options: argparse.Namespace, script: Path, folder: Path) -> Steps:
    """Runs a script in a sandbox. A step's name is its command, numbered if it is repeated."""
    isolate = [
        "unshare",
        "--net",
        "--mount",
        "--uts",
        "--ipc",
        "--pid",
        "--mount-proc",
        "--kill-child",
    ]
    # unshare ignores SIGTERM, so without this a scenario would outlive a test that is stopped.
    isolate = ["setpriv", "--pdeathsig", "KILL", *isolate]
    paths = [script, folder, options.binary, options.driver or options.binary, sys.executable]
    command = [
        *isolate,
        "bash",
        f"{HERE}/sandbox.sh",
        *(str(Path(path).resolve()) for path in paths),
    ]
    ended = subprocess.run(command, stdin=subprocess.DEVNULL, timeout=TIMEOUT_SECONDS, check=False)
    if ended.returncode != 0:
        raise SystemExit(f"{script.name} exited with {ended.returncode}")
    steps: Steps = {}
    seen: Counter[str] = Counter()
    for file in sorted(folder.glob("*.step")):
        name, kind, value = read_step(file)
        seen[name] += 1
        steps[name if seen[name] == 1 else f"{name} #{seen[name]}"] = (kind, value)
    return steps


def recording(options: argparse.Namespace, script: Path) -> Json:
    begun_ms = int(time.time() * 1000)
    with tempfile.TemporaryDirectory() as folder:
        steps = play(options, script, Path(folder))
    return {
        name: loosen(value, begun_ms, kind == "stored") for name, (kind, value) in steps.items()
    }


def record(options: argparse.Namespace, script: Path, expected: Path) -> bool:
    patterns = reduce(merge, (recording(options, script) for _ in range(options.runs)))
    lines = "".join(json.dumps(step, separators=(",", ":")) + "\n" for step in patterns.items())
    expected.write_bytes(gzip.compress(lines.encode(), mtime=0))
    return True


def check(options: argparse.Namespace, script: Path, expected: Path) -> bool:
    with tempfile.TemporaryDirectory() as folder:
        steps = play(options, script, Path(folder))
    others = HERE.parent.glob(f"*/expected/{expected.name}")
    results = [matches(deepcopy(steps), script, file) for file in sorted({expected, *others})]
    return all(results)


def matches(steps: Steps, script: Path, expected: Path) -> bool:
    patterns = dict(
        json.loads(line) for line in gzip.decompress(expected.read_bytes()).splitlines()
    )
    listed = (expected.parent / "corrections.txt").read_text().splitlines()
    corrected = tuple(line for line in listed if line and not line.startswith("#"))
    if "config show" in patterns:
        # It prints a list, which gains an entry with each new key binding.
        for step in (patterns["config show"], steps["config show"][1]):
            kept = [row for row in step["out"] if row.get("setting") not in REBOUND]
            step["out"] = {"$includes": kept}
    broken = 0
    for name, pattern in patterns.items():
        for difference in compare(pattern, steps[name][1] if name in steps else "missing"):
            place = f"{script.stem}: {name}: {difference.path}"
            if place.startswith(corrected):
                continue
            broken += not difference.is_rewording
            verdict = "reworded" if difference.is_rewording else "BROKEN"
            released, found = json.dumps(difference.released), json.dumps(difference.found)
            print(f"{verdict}: {place}\n  was {released:.500}\n  now {found:.500}")
    release = expected.parents[1].name
    print(f"{script.stem} of {release}: {len(patterns)} steps, {broken} broken values")
    return broken == 0


def store(options: argparse.Namespace, script: Path, _: Path) -> bool:
    with tempfile.TemporaryDirectory() as folder:
        play(options, script, Path(folder))
        shutil.copy(Path(folder) / "stored.tar.gz", script.with_suffix(".tar.gz"))
    return True


def upgrade(options: argparse.Namespace, script: Path, _: Path) -> bool:
    with tempfile.TemporaryDirectory() as folder:
        play(options, script, Path(folder))
    print(f"{script.stem} of {options.release}: passed")
    return True


def find_script(folder: Path, name: str) -> Path:
    """The script in `folder`, or else in that folder of another release."""
    own = folder / f"{name}.sh"
    return own if own.exists() else next(HERE.parent.glob(f"*/{folder.name}/{name}.sh"), own)


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    actions = {"check": check, "record": record, "store": store, "upgrade": upgrade}
    parser.add_argument("action", choices=actions)
    parser.add_argument("release")
    parser.add_argument("binary")
    parser.add_argument("scenarios", nargs="*")
    parser.add_argument("--driver")
    parser.add_argument("--runs", type=int, default=5)
    options = parser.parse_intermixed_args()
    release = HERE.parent / options.release
    folder = release / {"store": "stored", "upgrade": "upgrade"}.get(options.action, "scenarios")
    named = [find_script(folder, name) for name in options.scenarios]
    scripts = named or sorted(folder.glob("*.sh"))
    act = actions[options.action]
    results = [
        act(options, script, release / f"expected/{script.stem}.jsonl.gz") for script in scripts
    ]
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
