//! Real sshd hosts on a private bridge, with no route to anything else.
//!
//! Levelhead runs in the *hub*, which has the bridge. Hosts are numbered from 1. They share this
//! machine's files and process table, but each has its own network, host name and home directory.

use std::{
    fmt::Write as _,
    fs,
    ops::RangeInclusive,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::Command,
};

use tempfile::TempDir;

use super::namespace::Namespace;
use crate::{
    skip,
    support::world::{World, until_true},
};

const SSHD: &str = "/usr/sbin/sshd";
const BINARY: &str = env!("CARGO_BIN_EXE_levelhead");

/// The programs with which a login would change this machine. Hosts get these instead.
const STAND_INS: [(&str, &str); 3] = [
    (
        "crontab",
        "[ \"$1\" = -l ] || exec cat >~/crontab\n\
         cat ~/crontab 2>/dev/null || { echo 'no crontab for you' >&2; exit 1; }",
    ),
    ("loginctl", "exit 1"),
    ("systemctl", "exit 1"),
];
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Declare it before the [`World`] that uses it, so that it is dropped later.
pub(crate) struct Rig {
    hub: Namespace,
    hosts: Vec<Namespace>,
    dir: TempDir,
}

impl Rig {
    /// No host has it at first.
    pub(crate) const NEW_ADDRESS: &str = "10.77.0.21";

    /// Starts `count` hosts that already have the binary. `None` if the test must be skipped.
    pub(crate) fn start(count: usize) -> Option<Self> {
        if !Path::new(SSHD).exists() {
            skip::missing("sshd");
            return None;
        }
        let Some(hub) = Namespace::new("hub") else {
            skip::because("needs the privilege to create network namespaces");
            return None;
        };
        let hosts = (1..=count).map(|host| Namespace::new(&format!("h{host}")).unwrap()).collect();
        let rig = Self { hub, hosts, dir: tempfile::tempdir().unwrap() };
        rig.hub.sh(&format!(
            "ip link add br0 type bridge; ip addr add 10.77.0.1/24 dev br0; ip link set br0 up
             mkdir -p /run/sshd; ssh-keygen -q -t ed25519 -N '' -f {}",
            rig.identity_file().display()
        ));
        let config = format!(
            "IdentityFile {}\nIdentitiesOnly yes\nIdentityAgent none\nUserKnownHostsFile {}\n\
             GlobalKnownHostsFile /dev/null\nKexAlgorithms curve25519-sha256\n",
            rig.identity_file().display(),
            rig.known_hosts().display()
        );
        fs::write(rig.dir().join("ssh_config"), config).unwrap();
        for (name, script) in STAND_INS {
            rig.set_program(name, script);
        }
        for host in 1..=count {
            let (pid, address) = (rig.host(host).pid(), Self::address(host));
            rig.hub.sh(&format!(
                "ip link add v{host} type veth peer name eth0 netns {pid}
                 ip link set v{host} master br0 up"
            ));
            rig.host(host).sh(&format!("ip addr add {address}/24 dev eth0; ip link set eth0 up"));
            rig.create_home(host);
            rig.new_key(host);
            rig.start_sshd(host);
        }
        rig.trust_keys();
        Some(rig)
    }

    fn create_home(&self, host: usize) {
        let bin = self.home(host).join(".levelhead/bin").join(binary_digest());
        fs::create_dir_all(&bin).unwrap();
        symlink(BINARY, bin.join("levelhead")).unwrap();
    }

    /// Kills every process of a host, and deletes its files.
    pub(crate) fn destroy(&mut self, host: usize) {
        self.power_off(host);
        fs::remove_dir_all(self.home(host)).unwrap();
        self.create_home(host);
    }

    /// Gives every login the shell script `name`, in place of any program of this machine.
    pub(crate) fn set_program(&self, name: &str, script: &str) {
        let path = self.dir().join("bin").join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }

    fn host(&self, host: usize) -> &Namespace {
        &self.hosts[host - 1]
    }

    /// The numbers of all hosts.
    pub(crate) fn hosts(&self) -> RangeInclusive<usize> {
        1..=self.hosts.len()
    }

    pub(crate) fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub(crate) fn address(host: usize) -> String {
        format!("10.77.0.{}", 10 + host)
    }

    /// `root@ADDRESS`.
    pub(crate) fn target(host: usize) -> String {
        format!("root@{}", Self::address(host))
    }

    pub(crate) fn home(&self, host: usize) -> PathBuf {
        self.dir().join(format!("home{host}"))
    }

    /// Lets the logins to all hosts see their homes at one path, as on real servers.
    pub(crate) fn use_same_home_path(&self) {
        fs::create_dir(self.dir().join("login")).unwrap();
        for host in 1..=self.hosts.len() {
            self.stop_sshd(host);
            self.start_sshd(host);
        }
    }

    /// The path at which the logins to `host` see their home.
    fn home_of_logins(&self, host: usize) -> PathBuf {
        let same = self.dir().join("login");
        if same.exists() { same } else { self.home(host) }
    }

    /// The private key that every host accepts. The public one has `.pub` appended.
    pub(crate) fn identity_file(&self) -> PathBuf {
        self.dir().join("id")
    }

    pub(crate) fn known_hosts(&self) -> PathBuf {
        self.dir().join("known_hosts")
    }

    /// The lines of a provider's table that use the rig's keys and notice a cut link in seconds.
    pub(crate) fn options(&self) -> String {
        format!(
            "ssh_config = \"{}/ssh_config\"\n\
             ssh_options = [\"ConnectTimeout=3\", \"ServerAliveInterval=1\"]\n",
            self.dir().display()
        )
    }

    /// The table of a provider `name` of kind `ssh` with all hosts.
    pub(crate) fn provider(&self, name: &str) -> String {
        let hosts: Vec<_> = (1..=self.hosts.len()).map(Self::target).collect();
        format!("[provider.{name}]\nkind = \"ssh\"\nhosts = {hosts:?}\n{}", self.options())
    }

    /// A run whose commands and drivers run in the hub.
    pub(crate) fn world(&self, body: &str) -> World {
        let mut world = World::new(body);
        world.run_under(self.hub.prefix());
        world
    }

    /// The words that run a program on a host, or else in the hub.
    pub(crate) fn prefix(&self, host: Option<usize>) -> Vec<String> {
        host.map_or(&self.hub, |host| self.host(host)).prefix()
    }

    /// A command in the hub, such as a client of a service or a mock that Levelhead must reach.
    pub(crate) fn in_hub(&self, program: &str) -> Command {
        self.hub.command(program)
    }

    /// Runs a script that must succeed on a host, without SSH, and returns its output.
    pub(crate) fn on_host(&self, host: usize, script: &str) -> String {
        self.host(host).sh(script)
    }

    /// The host on which a process runs.
    pub(crate) fn host_of(&self, pid: i32) -> Option<usize> {
        let net = |pid: String| fs::read_link(format!("/proc/{pid}/ns/net")).ok();
        let found = net(pid.to_string())?;
        (1..=self.hosts.len())
            .find(|host| net(self.host(*host).pid().to_string()) == Some(found.clone()))
    }

    /// Drops all packets to and from a host.
    pub(crate) fn cut(&self, host: usize) {
        self.hub.sh(&format!("ip link set v{host} down"));
    }

    /// Undoes [`Self::cut`].
    pub(crate) fn reconnect(&self, host: usize) {
        self.hub.sh(&format!("ip link set v{host} up; ip neigh flush dev br0"));
    }

    /// Kills every process of a host. Its files stay.
    pub(crate) fn power_off(&mut self, host: usize) {
        self.hosts[host - 1].clear();
    }

    /// Kills every process of a host, and starts sshd and the `@reboot` lines of its crontab.
    pub(crate) fn reboot(&mut self, host: usize) {
        self.power_off(host);
        self.start_sshd(host);
        let table = fs::read_to_string(self.home(host).join("crontab")).unwrap_or_default();
        for line in table.lines().filter_map(|line| line.strip_prefix("@reboot ")) {
            let line = line.replace(">/dev/null", ">boot.log");
            let status = self.as_login(host, "true").args(["sh", "-c", &line]).status().unwrap();
            assert!(
                status.success(),
                "{line}: {:?}",
                fs::read_to_string(self.home(host).join("boot.log"))
            );
        }
    }

    /// Saves the disk of a host at one instant, as its provider would.
    pub(crate) fn snapshot(&self, host: usize) {
        let dir = self.dir().display();
        self.host(host).sh(&format!(
            r#"signal() {{ for p in /proc/[0-9]*; do
                [ "$p" != /proc/$$ ] && [ "$p/ns/net" -ef /proc/$$/ns/net ] || continue
                kill -s "$1" "${{p#/proc/}}" || true
            done 2>/dev/null; }}
            signal STOP; cd {dir}; mkdir snapshot{host}
            tar -C home{host} --exclude=./.levelhead/bin -cf - . 2>/dev/null | tar -C snapshot{host} -xpf -
            cp -al home{host}/.levelhead/bin snapshot{host}/.levelhead; signal CONT"#
        ));
    }

    /// Boots a host from its snapshot.
    pub(crate) fn rewind(&mut self, host: usize) {
        self.restore_snapshot(host, host);
        self.reboot(host);
    }

    /// Powers `host` off, and gives it the disk in the snapshot of `original`.
    pub(crate) fn restore_snapshot(&mut self, host: usize, original: usize) {
        self.power_off(host);
        let dir = self.dir().display();
        self.hub.sh(&format!(
            "cd {dir}; find home{host} -mindepth 1 -delete; cp -a snapshot{original}/. home{host}"
        ));
    }

    /// Boots a host at [`Self::NEW_ADDRESS`].
    pub(crate) fn readdress(&mut self, host: usize) {
        self.power_off(host);
        let new = Self::NEW_ADDRESS;
        self.host(host).sh(&format!("ip addr flush dev eth0; ip addr add {new}/24 dev eth0"));

        let known = fs::read_to_string(self.known_hosts()).unwrap();
        fs::write(self.known_hosts(), known.replace(&Self::address(host), new)).unwrap();
        self.reboot(host);
    }

    /// Runs its arguments on a host as the owner of the home, without SSH. Before that, root runs
    /// `prepare` in a mount namespace of its own.
    pub(crate) fn as_login(&self, host: usize, prepare: &str) -> Command {
        let (dir, home) = (self.dir().display(), self.home_of_logins(host));
        let script = format!(
            "[ ! -e {dir}/passwd{host} ] || mount --bind {dir}/passwd{host} /etc/passwd; {prepare}
             [ {home} = {dir}/home{host} ] || mount --bind {dir}/home{host} {home}
             cd {home}; u=$(stat -c %u .)
             exec setpriv --reuid $u --regid $u --clear-groups env -i HOME=$PWD PATH={PATH} \"$@\"",
            home = home.display()
        );
        let mut command = self.host(host).command("unshare");
        command.args(["--mount", "sh", "-ec", &script, "sh"]);
        command
    }

    /// Restarts sshd with a key that is not in `known_hosts`. Connections end, and nodes stay.
    pub(crate) fn change_key(&self, host: usize) {
        self.stop_sshd(host);
        self.new_key(host);
        self.start_sshd(host);
    }

    /// Writes the current keys of all hosts to `known_hosts`.
    pub(crate) fn trust_keys(&self) {
        let mut lines = String::new();
        for host in 1..=self.hosts.len() {
            let key = fs::read_to_string(self.dir().join(format!("key{host}.pub"))).unwrap();
            write!(lines, "{} {key}", Self::address(host)).unwrap();
        }
        fs::write(self.known_hosts(), lines).unwrap();
    }

    /// Removes the binary from a host, so that it has to be uploaded.
    pub(crate) fn remove_binary(&self, host: usize) {
        fs::remove_dir_all(self.home(host).join(".levelhead/bin")).unwrap();
    }

    /// Gives the home of `host` to a new user `deploy`, whom only its sshd knows. Every host gets a
    /// private directory, as an upload makes it, with a binary that any user may run.
    pub(crate) fn add_user(&self, host: usize) {
        let (dir, digest) = (self.dir().display(), binary_digest());
        let home = self.home_of_logins(host);
        self.hub.sh(&format!(
            "cd {dir}; chmod 755 .; [ -e binary ] || ln {BINARY} binary || cp {BINARY} binary
             for top in home*/.levelhead; do chmod 700 $top; ln -f binary $top/bin/{digest}/levelhead; done
             find home{host} -type d -exec chown 4711 {{}} +
             (cat /etc/passwd; echo 'deploy:*:4711:4711::{home}:/bin/sh') >passwd{host}",
            home = home.display()
        ));
        self.stop_sshd(host);
        self.start_sshd(host);
    }

    /// Runs a script where the logins to `host` have their mounts.
    pub(crate) fn in_mounts_of_sshd(&self, host: usize, script: &str) {
        let pid = self
            .on_host(host, "ss -Hltnp sport = :22 | grep -o 'pid=[0-9]*' | head -n 1 | cut -c 5-");
        let entered = Command::new("nsenter")
            .args(["--mount", "--target", pid.trim(), "sh", "-c", script])
            .output()
            .unwrap();
        assert!(entered.status.success(), "{script}: {entered:?}");
    }

    /// Makes `folder` in the home of `host` a disk of `size`, which only its logins see.
    pub(crate) fn small_disk(&self, host: usize, folder: &str, size: &str) -> PathBuf {
        let path = self.home(host).join(folder);
        fs::create_dir_all(&path).unwrap();
        self.in_mounts_of_sshd(
            host,
            &format!("mount -t tmpfs -o size={size},mode=700 none {}", path.display()),
        );
        path
    }

    fn new_key(&self, host: usize) {
        let key = format!("{}/key{host}", self.dir().display());
        self.hub.sh(&format!("rm -f {key} {key}.pub; ssh-keygen -q -t ed25519 -N '' -f {key}"));
    }

    /// Ends the sshd of a host and its connections.
    pub(crate) fn stop_sshd(&self, host: usize) {
        // A client may log in again before the first round has reached the listener.
        self.host(host).sh(r#"for round in 1 2; do for p in /proc/[0-9]*; do
            [ "$p/ns/net" -ef /proc/$$/ns/net ] && read -r name <"$p/comm" || continue
            case $name in sshd*) kill -9 "${p#/proc/}" || true; esac
        done; done 2>/dev/null"#);
    }

    pub(crate) fn start_sshd(&self, host: usize) {
        let dir = self.dir().display();
        let has_moved = self.host(host).sh("ip -o addr").contains(Self::NEW_ADDRESS);
        let address = if has_moved { Self::NEW_ADDRESS.to_owned() } else { Self::address(host) };
        let home = self.home_of_logins(host);
        let listeners = || self.host(host).sh("ss -Hltn sport = :22");
        until_true("the previous sshd is gone", || listeners().is_empty());
        self.host(host).sh(&format!(
            "unshare --mount sh -ec '[ ! -e {dir}/passwd{host} ] || mount --bind {dir}/passwd{host} /etc/passwd
             [ {home} = {dir}/home{host} ] || mount --bind {dir}/home{host} {home}
             exec \"$@\"' sh {SSHD} -f /dev/null -h {dir}/key{host} -E {dir}/sshd{host}.log -o PidFile=none \
             -o ListenAddress={address} -o StrictModes=no \
             -o 'AuthorizedKeysFile={dir}/id.pub {dir}/home{host}/.ssh/authorized_keys' \
             -o UsePAM=no -o PasswordAuthentication=no -o KbdInteractiveAuthentication=no \
             -o 'SetEnv=HOME={home} PATH={dir}/bin:{PATH}'",
            home = home.display()
        ));
        until_true("sshd listens", || !listeners().is_empty());
    }
}

/// The name of the binary's directory on a host. Tests share it, since a debug build is large.
pub(crate) fn binary_digest() -> String {
    let stamp = format!("{:?} ", fs::metadata(BINARY).unwrap().modified().unwrap());
    let cache = Path::new(BINARY).with_extension("digest");
    let cached = fs::read_to_string(&cache).unwrap_or_default();
    if let Some(digest) = cached.strip_prefix(&stamp).filter(|digest| digest.len() == 16) {
        return digest.to_owned();
    }
    let output = Command::new("sha256sum").arg(BINARY).output().unwrap();
    let digest = String::from_utf8(output.stdout[..16].to_vec()).unwrap();
    fs::write(cache, stamp + &digest).unwrap();
    digest
}
