"""Tests against the stand-ins beside this file. Usage: check.py LEVELHEAD [CLASS]

Run it in network and PID namespaces of its own, as ../mac.rs does. They also end what a failure leaves.
"""

import filecmp
import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
import uuid
from http.client import HTTPConnection
from pathlib import Path

HERE = Path(__file__).resolve().parent
EXAMPLES = HERE.parents[4] / "examples/providers"
PROGRAM = sys.argv.pop(1)
TIMEOUT = 180


class Mac(unittest.TestCase):
    def setUp(self):
        self.home = Path(tempfile.mkdtemp(prefix="mac <&> --"))
        self.addCleanup(shutil.rmtree, self.home, ignore_errors=True)
        self.project = self.home / "project"
        self.project.mkdir()
        self.file = self.project / "cluster.toml"
        self.env = {"HOME": str(self.home), "PATH": f"{self.home}:/usr/bin:/bin"}
        self.script("python3", f'exec {shlex.quote(sys.executable)} -S "$@"')
        for tool in ("launchctl", "container"):
            self.script(tool, f'exec python3 {shlex.quote(str(HERE / tool))}.py "$@"')
        (self.home / "levelhead").symlink_to(PROGRAM)

    def script(self, name, text):
        (self.home / name).write_text(f"#!/bin/sh\n{text}\n")
        (self.home / name).chmod(0o755)

    def sh(self, line, code=0):
        options = dict(cwd=self.project, env=self.env, stdin=subprocess.DEVNULL, timeout=TIMEOUT)
        done = subprocess.run(line, shell=True, capture_output=True, text=True, **options)
        if code is not None:
            self.assertEqual(done.returncode, code, f"{line}\n{done.stdout}{done.stderr}")
        return done

    def json(self, words, code=0):
        return json.loads(self.sh(f"levelhead {words} --json", code).stdout)

    def until(self, condition):
        deadline = time.monotonic() + TIMEOUT
        while not condition():
            self.assertLess(time.monotonic(), deadline, "timed out")
            time.sleep(0.3)

    def attempts(self):
        return {node["slot"]: node["attempt"] for node in self.json("status", None)["nodes"]}

    def assert_serves(self):
        connection = HTTPConnection("127.0.0.1", 8080, timeout=TIMEOUT)
        self.addCleanup(connection.close)
        connection.request("GET", "/")
        self.assertEqual(connection.getresponse().status, 200)


class LaunchAgent(Mac):
    def setUp(self):
        super().setUp()
        self.file.write_text(
            f'run = "shop"\nuuid = "{uuid.uuid4()}"\n[service.web]\nlisten = 8080\n[group.web]\ncount = 1\n'
            'boot.command = "python3 -m http.server -d / {port}"\nboot.ports = ["http"]\n'
            'policy.probes.readiness.http = "/"\n'
        )
        self.sh("levelhead up -d --yes")

    def driver(self):
        return (self.json("status", None).get("driver") or {}).get("pid")

    def launchd(self, words):
        """Runs a subcommand that must leave the agent's driver running."""
        status = self.json(f"launchd {words}")
        self.assertEqual((status["state"], status["pid"]), ("active", self.driver()))
        return status

    def release(self, name, first):
        """Writes another version of the program, which runs `first` before it starts a driver."""
        self.script(name, f'[ "$1" != driver ] || {{ {first}; }}\nexec levelhead "$@"')

    def test_is_installed_upgraded_and_removed_while_the_nodes_run(self):
        status = self.install()
        self.sh("levelhead scale web=2 --yes")
        before = self.attempts()
        os.kill(status["pid"], signal.SIGKILL)
        self.until(lambda: self.driver() not in (None, status["pid"]))
        self.assertNotEqual(self.driver(), self.launchd("restart")["pid"])
        self.assertIn("launchd uninstall", self.sh("levelhead driver --stop", 71).stderr)
        self.assertEqual(self.sh("cat ~/.local/state/levelhead/*/logs/background.stderr").stdout, "")
        self.upgrade_and_roll_back()
        self.fail_to_upgrade()
        self.sh("levelhead wait && levelhead launchd uninstall && levelhead launchd uninstall")
        self.assertIn("no LaunchAgent", self.sh("levelhead launchd status", 69).stderr)
        self.assertNotIn(status["unit"], self.sh("launchctl list; ls ~/Library/LaunchAgents").stdout)
        self.assertIsNone(self.driver())
        self.assertEqual(self.attempts(), before)
        self.assert_serves()
        self.sh("levelhead down --yes")

    def install(self):
        self.sh("levelhead launchd install --system", 71)
        preview = self.json("launchd install --dry-run")
        plist = Path(preview["path"])
        plist.parent.mkdir(parents=True)
        plist.write_text("<plist/>")
        self.assertIn("not written by Levelhead", self.sh("levelhead launchd install", 71).stderr)
        plist.unlink()
        status = self.launchd("install")
        self.assertEqual((status["enabled"], status["file"], status["outdated"]), (True, "managed", False))
        self.assertEqual(self.json("systemd install"), status)
        plist.write_text(preview["text"].replace("Interactive", "Standard"))
        for verb in ("install", "restart", "upgrade", "rollback", "uninstall"):
            self.assertIn("has been edited", self.sh(f"levelhead launchd {verb}", 71).stderr)
        plist.write_text(preview["text"])
        return status

    def upgrade_and_roll_back(self):
        self.release("slow", "[ -e ~/started ] || { touch ~/started; exec sleep 600; }")
        upgrade = "upgrade --binary ../slow"
        with subprocess.Popen([PROGRAM, "launchd", *upgrade.split()], cwd=self.project, env=self.env) as killed:
            self.until((self.home / "started").exists)
            killed.kill()
        self.assertIn("next: levelhead launchd upgrade", self.sh("levelhead launchd status", 73).stdout)
        self.assertTrue(filecmp.cmp(self.launchd(upgrade)["binary"], self.home / "slow"))
        self.assertTrue(filecmp.cmp(self.launchd("rollback")["binary"], PROGRAM))

    def fail_to_upgrade(self):
        self.release("broken", "echo out of order >&2; exit 1")
        failed = self.sh("levelhead launchd upgrade --binary ../broken", 72).stderr
        self.assertIn("exited before it was ready", failed)
        self.assertIn("restored the journal", failed)
        self.assertIn("out of order", self.sh(failed.rpartition("next: ")[2]).stdout)
        self.assertIsNone(self.launchd("status")["unfinished"])

    def test_installed_through_ssh_keeps_its_session_and_a_renewed_path(self):
        self.env["STAND_IN_SESSION"] = "Background"
        label = self.launchd("install")["unit"]
        self.assertIn("SSH", self.sh("STAND_IN_SESSION=Aqua levelhead launchd uninstall", 71).stderr)
        self.project = self.project.rename(self.home / "moved")
        self.sh("PATH=$PATH:/renewed levelhead up -d --yes")
        self.sh(f"launchctl disable user/{os.getuid()}/{label}")
        self.assertFalse(self.launchd("status")["enabled"])
        status = self.launchd("restart")
        self.assertIn(":/renewed\0", Path(f"/proc/{status['pid']}/environ").read_text())
        Path(status["path"]).unlink()
        self.sh("levelhead down --yes && levelhead launchd uninstall")
        self.assertIsNone(self.driver())


class AppleContainer(Mac):
    def setUp(self):
        super().setUp()
        shutil.copy(EXAMPLES / "apple_container.py", self.project)
        shutil.copy(EXAMPLES / "apple_container.toml", self.file)
        self.edit("visibility_ms = 5000", "visibility_ms = 0")
        self.edit('"5s"', '"2s"')
        self.sh("container create --name foreign alpine true")

    def edit(self, old, new):
        self.assertIn(old, self.file.read_text())
        self.file.write_text(self.file.read_text().replace(old, new))

    def running(self):
        (pid_file,) = self.home.glob("containers/*/pid")
        return pid_file.parent

    def crash(self):
        before = self.attempts()["web-0"]
        os.kill(int((self.running() / "pid").read_text()), signal.SIGKILL)
        self.until(lambda: self.attempts().get("web-0", before) != before)
        self.sh("levelhead wait")
        self.assert_serves()

    def assert_nothing_is_left(self):
        self.assertEqual(os.listdir(self.home / "containers"), ["foreign"])
        self.assertEqual(os.listdir(self.home / ".local/state/levelhead-apple-container"), [])

    def test_conforms(self):
        self.sh("levelhead doctor --provider apple")
        self.assert_nothing_is_left()

    def test_refusals_are_final_and_logs_need_not_be_utf8(self):
        head = self.file.read_text().partition("[group.")[0] + '[group.web]\nprovider = "apple"\n'
        command = r"""boot.command = ["sh", "-c", 'printf "one \377 two\n"; exec sleep 600']"""
        for shape, why in (('image = "a", memory = "199MiB"', "200 MiB"), ('image = "A"', "invalidArgument")):
            self.file.write_text(f"{head}shape = {{ {shape} }}\n{command}\n")
            self.assertIn(why, self.sh("levelhead up --once --allow unsupervised --yes", 72).stderr)
        self.edit('image = "A"', 'image = "a"')
        self.sh("levelhead up --once --allow unsupervised --yes")
        self.until(lambda: "one \ufffd two" in self.sh("levelhead logs web-0").stdout)
        self.sh("levelhead down --yes")
        self.assert_nothing_is_left()

    def test_site_is_updated_repaired_and_removed(self):
        self.edit("count = 2", "count = 1")
        self.sh("levelhead up -d --yes")
        self.assert_serves()
        self.assertIn("Serving HTTP", self.sh("levelhead logs web-0").stdout)

        self.env["TOKEN"] = "open sesame"
        more = 'boot.secret_env.TOKEN = "env:TOKEN"\nshape.cpus = 1.5\nshape.memory = "512MiB"'
        self.edit('boot.ports = ["http"]', more)
        self.sh("levelhead up -d --yes")
        config = json.loads((self.running() / "config").read_text())
        self.assertEqual((config["env"]["TOKEN"], config["cpus"], config["memory"]), ("open sesame", 2, "512M"))
        self.assertNotIn("sesame", str(config["action"]))
        self.crash()
        self.assertIn("exited with status 137", self.sh("levelhead events").stdout)

        # Neither a lost waiter, a pruned lease nor an outage of the service replaces the node.
        survivor = self.running()
        os.killpg(int((survivor / "attached").read_text()), signal.SIGKILL)
        self.sh(f"container delete {survivor.name.rpartition('-')[0]}-0")
        (self.home / "service-stopped").touch()
        self.until(lambda: "container system start" in self.sh("levelhead status", None).stdout)
        (self.home / "service-stopped").unlink()
        self.sh("levelhead up -d --yes")
        self.assertEqual(self.running(), survivor)

        # Without its waiter the exit status is unknown, so this death does not count against the release.
        self.crash()
        self.sh("levelhead down --yes")
        self.assert_nothing_is_left()


unittest.main()
