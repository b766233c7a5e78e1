//! A real etcd cluster on loopback, for the tests of this crate and of the command line.

use std::{
    fs::File,
    net::TcpListener,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use tempfile::TempDir;

/// The path of a program that `xtask/tools.sh` installs. Fails the test if it is missing.
pub(crate) fn tool(name: &str) -> PathBuf {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../xtask/tools.sh");
    let found = Command::new(script).args(["path", name]).output().unwrap();
    assert!(found.status.success(), "{name} is missing; run `xtask/tools.sh install`");
    String::from_utf8(found.stdout).unwrap().trim().into()
}

/// Waits until `found` returns something.
#[track_caller]
pub(crate) fn eventually<T>(what: &str, mut found: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + Duration::from_secs(90);
    loop {
        if let Some(value) = found() {
            return value;
        }
        assert!(Instant::now() < deadline, "timed out waiting for {what}");
        thread::sleep(Duration::from_millis(50));
    }
}

/// The address of the members that this process starts.
pub(crate) fn host() -> String {
    let [_, a, b, c] = std::process::id().to_be_bytes();
    format!("127.{}.{b}.{c}", a | 64)
}

/// The members of a cluster. They are killed on drop.
pub(crate) struct Etcd {
    dir: TempDir,
    /// A loopback address of its own, so that no other test takes the port of a stopped member.
    host: String,
    ports: Vec<[u16; 2]>,
    members: Vec<Option<Child>>,
    scheme: &'static str,
    server: PathBuf,
    flags: Vec<String>,
    /// The flag with which `etcdctl` logs in.
    user: Option<&'static str>,
}

impl Etcd {
    /// Starts `size` members with the extra `flags`, and waits for a quorum. With `--cert-file` it
    /// serves TLS, and the caller must wait.
    pub(crate) fn start(size: usize, flags: &[&str]) -> Self {
        Self::of(tool("etcd"), size, flags)
    }

    /// Starts one member of a current version, with logins. The users are `root:top`, and
    /// `driver:sesame`, whose role covers only `prefix`.
    pub(crate) fn current_with_logins(prefix: &str, flags: &[&str]) -> Self {
        let mut etcd = Self::of(tool("etcd-current"), 1, &[&["--bcrypt-cost=4"], flags].concat());
        for command in [
            "user add root:top",
            "user grant-role root root",
            "role add run",
            &format!("role grant-permission run --prefix readwrite {prefix}/"),
            "user add driver:sesame",
            "user grant-role driver run",
            "auth enable",
        ] {
            etcd.ctl(&command.split(' ').collect::<Vec<_>>());
        }
        etcd.user = Some("--user=root:top");
        etcd
    }

    fn of(server: PathBuf, size: usize, flags: &[&str]) -> Self {
        let host = host();
        let bind = || TcpListener::bind((host.as_str(), 0)).unwrap();
        let held: Vec<_> = (0..size).map(|_| [bind(), bind()]).collect();
        let port = |listener: TcpListener| listener.local_addr().unwrap().port();
        let ports = held.into_iter().map(|pair| pair.map(port)).collect();
        let has_tls = flags.iter().any(|flag| flag.starts_with("--cert-file"));
        let mut etcd = Self {
            dir: tempfile::tempdir().unwrap(),
            host,
            ports,
            members: (0..size).map(|_| None).collect(),
            scheme: if has_tls { "https" } else { "http" },
            server,
            user: None,
            flags: flags.iter().map(|flag| (*flag).to_owned()).collect(),
        };
        (0..size).for_each(|member| etcd.restart(member));
        if !has_tls {
            etcd.await_quorum();
        }
        etcd
    }

    pub(crate) fn endpoints(&self) -> Vec<String> {
        let url = |[client, _]: &[u16; 2]| format!("{}://{}:{client}", self.scheme, self.host);
        self.ports.iter().map(url).collect()
    }

    pub(crate) fn await_quorum(&self) {
        eventually("a quorum", || self.try_ctl(&["get", "probe"]));
    }

    /// Runs `etcdctl`, and returns its output if it succeeds.
    pub(crate) fn try_ctl(&self, arguments: &[&str]) -> Option<String> {
        let mut ctl = Command::new(tool("etcdctl"));
        ctl.arg(format!("--endpoints={}", self.endpoints().join(",")));
        ctl.args(self.user).args(arguments);
        let output = ctl.stderr(Stdio::null()).output().unwrap();
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
    }

    #[track_caller]
    pub(crate) fn ctl(&self, arguments: &[&str]) -> String {
        eventually(&format!("etcdctl {arguments:?}"), || self.try_ctl(arguments))
    }

    pub(crate) fn kill(&mut self, member: usize) {
        if let Some(mut child) = self.members[member].take() {
            child.kill().unwrap();
            child.wait().unwrap();
        }
    }

    /// Sends a signal such as `STOP` to a member.
    pub(crate) fn signal(&self, member: usize, signal: &str) {
        let pid = self.members[member].as_ref().unwrap().id().to_string();
        assert!(Command::new("kill").args(["-s", signal, &pid]).status().unwrap().success());
    }

    pub(crate) fn restart(&mut self, member: usize) {
        self.kill(member);
        let (client, peer) = (&self.endpoints()[member], self.peer(member));
        let log = File::create(self.dir.path().join(format!("m{member}.log"))).unwrap();
        let mut etcd = Command::new(&self.server);
        etcd.args(self.identity(member)).args(["--listen-peer-urls", &peer]);
        etcd.args(["--listen-client-urls", client, "--advertise-client-urls", client]);
        etcd.args(&self.flags).stdout(Stdio::null()).stderr(log);
        self.members[member] = Some(etcd.spawn().unwrap());
    }

    /// Saves a snapshot for [`restore`](Self::restore).
    pub(crate) fn save(&self) {
        let (file, first) = (self.dir.path().join("snapshot"), self.endpoints().remove(0));
        let mut ctl = Command::new(tool("etcdctl"));
        let saved = ctl
            .args(self.user)
            .args(["--endpoints", &first, "snapshot", "save"])
            .arg(file)
            .output();
        assert!(saved.unwrap().status.success());
    }

    /// Replaces the cluster with one that has the saved content, and the same addresses and ID.
    pub(crate) fn restore(&mut self) {
        let members = 0..self.members.len();
        members.clone().for_each(|member| self.kill(member));
        for member in members {
            std::fs::remove_dir_all(self.dir.path().join(format!("m{member}"))).unwrap();
            let mut ctl = Command::new(tool("etcdctl"));
            ctl.args(["snapshot", "restore"]).arg(self.dir.path().join("snapshot"));
            assert!(ctl.args(self.identity(member)).output().unwrap().status.success());
            self.restart(member);
        }
        self.await_quorum();
    }

    fn peer(&self, member: usize) -> String {
        format!("http://{}:{}", self.host, self.ports[member][1])
    }

    fn identity(&self, member: usize) -> [String; 4] {
        let all: Vec<_> = (0..self.ports.len()).map(|n| format!("m{n}={}", self.peer(n))).collect();
        [
            format!("--name=m{member}"),
            format!("--data-dir={}/m{member}", self.dir.path().display()),
            format!("--initial-cluster={}", all.join(",")),
            format!("--initial-advertise-peer-urls={}", self.peer(member)),
        ]
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        (0..self.members.len()).for_each(|member| self.kill(member));
    }
}
