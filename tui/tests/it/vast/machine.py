"""The machine behind an instance of the mock: a real sshd on a loopback port.

It has its own home directory, host key and process namespace, so powering it off ends everything
that was started on it.
"""

import os
import subprocess
import time


class Machine:
    def __init__(self, root, port, binary):
        """`binary` is None, or the path and digest of a Levelhead that the machine already has."""
        self.root, self.port, self.process = root, port, None
        self.home = f"{root}/home"
        os.makedirs(self.home)
        if binary:
            os.makedirs(f"{self.home}/.levelhead/bin/{binary[1]}")
            os.symlink(binary[0], f"{self.home}/.levelhead/bin/{binary[1]}/levelhead")

    def authorize(self, key):
        with open(f"{self.root}/authorized_keys", "a") as keys:
            keys.write(key + "\n")

    def power_on(self):
        key = f"{self.root}/host_key"
        if not os.path.exists(key):
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
        os.makedirs("/run/sshd", exist_ok=True)
        options = [
            f"ListenAddress=127.0.0.1:{self.port}", f"AuthorizedKeysFile={self.root}/authorized_keys",
            f"SetEnv=HOME={self.home}", "PidFile=none", "StrictModes=no", "UsePAM=no",
            "PasswordAuthentication=no", "KbdInteractiveAuthentication=no",
            "KexAlgorithms=curve25519-sha256",
        ]
        self.process = subprocess.Popen(
            ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "/usr/sbin/sshd", "-D",
             "-f", "/dev/null", "-h", key, "-E", f"{self.root}/sshd.log"]
            + [word for option in options for word in ("-o", option)],
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
        while not self.is_listening():
            assert self.process.poll() is None, f"sshd failed; see {self.root}/sshd.log"
            time.sleep(0.01)

    def power_off(self):
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None
            while self.is_listening():
                time.sleep(0.01)

    def is_listening(self):
        # A connection would make sshd fork.
        with open("/proc/net/tcp") as sockets:
            return f"0100007F:{self.port:04X} 00000000:0000 0A" in sockets.read()
