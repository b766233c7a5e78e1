"""The machine behind an instance of the mock: a real sshd on a loopback port.

It has its own home directory, host key and process namespace, so powering it off ends everything
that was started on it. With `bridge` it also has its own network: `eth0` is on that bridge, and
`eth1` leads only to the mock.
"""

import os
import subprocess
import time


class Machine:
    def __init__(self, root, port, binary, onstart="", env=None, bridge=None, is_strict=False, home_at=None):
        """`binary` is None, or the path and digest of a Levelhead that the machine already has.

        With `is_strict`, sshd checks the modes of the key file, and the service gets them wrong.
        `home_at` is the path at which the machine itself sees its home.
        """
        self.root, self.port, self.process = root, port, None
        self.onstart, self.env, self.bridge = onstart, env or {}, bridge
        self.number = port % 250 + 1
        self.address = f"10.90.{self.number}.2" if bridge else "127.0.0.1"
        self.is_strict = is_strict
        # sshd checks every folder above the key file, and all may write to the temporary one.
        self.home = f"/run/levelhead-mock-{os.getpid()}-{port}" if is_strict else f"{root}/home"
        os.makedirs(self.home)
        os.makedirs(root, exist_ok=True)
        self.home_at = home_at or self.home
        os.makedirs(self.home_at, exist_ok=True)
        self.keys = f"{self.home}/.ssh/authorized_keys" if is_strict else f"{self.root}/authorized_keys"
        if binary:
            os.makedirs(f"{self.home}/.levelhead/bin/{binary[1]}")
            os.symlink(binary[0], f"{self.home}/.levelhead/bin/{binary[1]}/levelhead")

    def authorize(self, key):
        os.makedirs(os.path.dirname(self.keys), exist_ok=True)
        with open(self.keys, "a") as keys:
            keys.write(key + "\n")
        if self.is_strict:
            os.chmod(self.keys, 0o666)

    def power_on(self):
        key = f"{self.root}/host_key"
        if not os.path.exists(key):
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
        os.makedirs("/run/sshd", exist_ok=True)
        options = [
            f"ListenAddress={self.address}:{self.port}", f"AuthorizedKeysFile={self.keys}",
            f"SetEnv=HOME={self.home_at}", "PidFile=none", "UsePAM=no",
            "StrictModes=yes" if self.is_strict else "StrictModes=no",
            "PasswordAuthentication=no", "KbdInteractiveAuthentication=no",
            "KexAlgorithms=curve25519-sha256",
        ]
        init = 'echo; read -r go; bash -c "$0" >/dev/null; exec "$@" >/dev/null'
        if self.home_at != self.home:
            init = f"mount --bind {self.home} {self.home_at}; {init}"
        self.process = subprocess.Popen(
            ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc", *(["--net"] if self.bridge else []),
             "sh", "-c", init, self.onstart,
             "/usr/sbin/sshd", "-D", "-f", "/dev/null", "-h", key, "-E", f"{self.root}/sshd.log"]
            + [word for option in options for word in ("-o", option)],
            env={"PATH": os.environ["PATH"], "HOME": self.home_at, **self.env},
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        with self.process.stdin, self.process.stdout:
            self.process.stdout.readline()
            if self.bridge:
                self.plug_in()
        while not self.is_listening():
            assert self.process.poll() is None, f"sshd failed; see {self.root}/sshd.log"
            time.sleep(0.01)

    def plug_in(self):
        pid, n = self.process.pid, self.number
        subprocess.run(["sh", "-ec", f"""
            ip link add peer{n} master {self.bridge} up type veth peer name eth0 address 02:00:00:00:00:{n:02x} netns {pid}
            ip link add nat{n} up type veth peer name eth1 netns {pid}
            ip address add 10.90.{n}.1/24 dev nat{n}
            nsenter -t {pid} -n sh -ec 'for link in lo eth0 eth1; do ip link set $link up; done
                ip address add 10.91.0.{n}/24 dev eth0; ip address add {self.address}/24 dev eth1'
        """], check=True)

    def power_off(self):
        if self.process:
            if self.bridge:
                # A machine that is taken away says no goodbye to its peers.
                for link in ("peer", "nat"):
                    subprocess.run(["ip", "link", "delete", f"{link}{self.number}"], check=True)
            self.process.kill()
            self.process.wait()
            self.process = None
            while self.is_listening():
                time.sleep(0.01)

    def is_listening(self):
        # A connection would make sshd fork.
        with open(f"/proc/{self.process.pid if self.process else 'self'}/net/tcp") as sockets:
            return f":{self.port:04X} 00000000:0000 0A" in sockets.read()
