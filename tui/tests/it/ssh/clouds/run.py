"""Runs check.py in isolation. Usage, as root: run.py BINARY DIGEST Ec2|Hetzner[.TEST]

DIGEST is the first 16 digits of the binary's SHA-256. The tests get a network namespace that has
only `lo`, with an sshd on 127.9.1.0/25, and a PID namespace, so that no process outlives them.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
# With these programs, a login could change the machine that runs the tests.
DISABLED = ("crontab", "halt", "loginctl", "poweroff", "shutdown", "sudo", "systemctl")
# The shell stays as process 1, to reap orphans.
INIT = """
ip link set lo up
for key in id host_key; do ssh-keygen -q -t ed25519 -N '' -f $key; done
mkdir -p /run/sshd
/usr/sbin/sshd -f "$HOME/sshd_config" -h "$HOME/host_key"
timeout --verbose 1100 python3 -m unittest "check.$1" &
wait $!
"""


def configure_ssh(top, path, binary, digest):
    """Gives each address a home directory of its own, which already has the binary."""
    config = f"AuthorizedKeysFile {top}/id.pub\nAuthenticationMethods publickey\n"
    config += "PidFile none\nStrictModes no\nUsePAM no\n"
    for host in range(1, 128):
        home = top / f"h{host}"
        (home / ".levelhead/bin" / digest).mkdir(parents=True)
        (home / ".levelhead/bin" / digest / "levelhead").symlink_to(binary)
        config += f"Match LocalAddress 127.9.1.{host}\nSetEnv HOME={home} PATH={path}\n"
    (top / "sshd_config").write_text(config)
    (top / "ssh_config").write_text(
        f"IdentityFile {top}/id\nIdentitiesOnly yes\nKexAlgorithms curve25519-sha256\n"
    )


def run(top, binary, digest, test):
    for folder in (HERE, HERE.parents[4] / "examples/providers"):
        shutil.copytree(folder, top, dirs_exist_ok=True)
    binary = Path(binary).resolve()
    programs = dict.fromkeys(DISABLED, "/bin/false")
    (top / "bin").mkdir()
    for name, target in (programs | {"levelhead": binary, "python3": sys.executable}).items():
        (top / "bin" / name).symlink_to(target)
    path = f"{top}/bin:/usr/sbin:/usr/bin:/sbin:/bin"
    configure_ssh(top, path, binary, digest)
    # No credentials or proxy settings are passed on.
    env = {"PATH": path, "HOME": top, "PYTHONPATH": os.environ["PYTHONPATH"]}
    unshare = ["unshare", "--net", "--pid", "--kill-child", "--mount-proc"]
    return subprocess.call([*unshare, "sh", "-ec", INIT, "sh", test], cwd=top, env=env)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        sys.exit(run(Path(directory), *sys.argv[1:]))
