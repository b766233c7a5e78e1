//! A person's checkout in the hub, with a state directory of its own.

use std::{
    fmt::Write as _,
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::Value;

use crate::{
    ssh::support::Rig,
    support::{
        page::Page,
        processes::{PidsBySlot, workload_pids},
        world::{Done, code},
    },
};

/// Two nodes on the hosts. They print the file `version` of their source.
pub(super) const WEB: &str = r#"
[group.web]
provider = "own"
count = 2
boot.source = "app"
boot.command = ["sh", "-c", "echo version $(cat version); exec sleep 600"]
boot.settle = "50ms"
"#;

pub(crate) struct Checkout {
    user: &'static str,
    pub(super) uuid: String,
    /// Has the folders `project`, `state` and `bin`.
    root: PathBuf,
    prefix: Vec<String>,
}

impl Checkout {
    /// A project with the folder `app`, and no cluster file yet.
    pub(crate) fn new(rig: &Rig, user: &'static str) -> Self {
        let (root, uuid) = (rig.dir().join(user), uuid::Uuid::new_v4().to_string());
        let checkout = Self { user, uuid, root, prefix: rig.prefix(None) };
        checkout.write("app/version", "1");
        checkout
    }

    /// The same run and files for another person, who has no state.
    pub(crate) fn copy_for(&self, user: &'static str) -> Self {
        let root = self.root.with_file_name(user);
        self.expect(0, &format!("mkdir {0} && cp -a . {0}/project", root.display()));
        Self { user, uuid: self.uuid.clone(), root, prefix: self.prefix.clone() }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.root.join("project").join(name)
    }

    /// Writes a file that only its owner can read.
    pub(crate) fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, text).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
    }

    /// Writes the cluster file, with the driver on the host with the number `driver`.
    pub(super) fn declare(&self, rig: &Rig, driver: Option<usize>, rest: &str) {
        let host = driver.map(|host| format!("driver.host = \"{}\"\n", Rig::address(host)));
        let (head, provider) = (host.unwrap_or_default(), rig.provider("own"));
        self.write_file(&format!("{head}{provider}{rest}"));
    }

    pub(super) fn write_file(&self, body: &str) {
        self.write("cluster.toml", &format!("run = \"shop\"\nuuid = \"{}\"\n{body}", self.uuid));
    }

    /// The folder that comes first in the `PATH` of commands.
    pub(crate) fn bin(&self) -> PathBuf {
        self.root.join("bin")
    }

    /// Gives this person an `ssh` that knows the hosts as `web1.example.com` and so on.
    pub(crate) fn know_host_names(&self, rig: &Rig) {
        let mut config = fs::read_to_string(rig.dir().join("ssh_config")).unwrap();
        for host in rig.hosts() {
            let address = Rig::address(host);
            writeln!(config, "Host web{host}.example.com\nHostName {address}").unwrap();
        }
        writeln!(config, "Host new.example.com\nHostName {}", Rig::NEW_ADDRESS).unwrap();
        let file = self.bin().join("config");
        fs::create_dir_all(self.bin()).unwrap();
        fs::write(&file, config).unwrap();
        let ssh = self.bin().join("ssh");
        let script = format!("#!/bin/sh\nexec /usr/bin/ssh -F {} \"$@\"\n", file.display());
        fs::write(&ssh, script).unwrap();
        fs::set_permissions(ssh, fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Lets `page` show the usual paths of a laptop and its servers in place of temporary ones.
    pub(crate) fn hide_paths(&self, rig: &Rig, page: &mut Page) {
        page.alias(self.root.join("state").to_str().unwrap(), "/home/me/.local/state");
        page.alias(self.root.to_str().unwrap(), "/home/me");
        page.alias(rig.dir().join("login").to_str().unwrap(), "/home/deploy");
        for host in rig.hosts() {
            page.alias(rig.home(host).to_str().unwrap(), "/home/deploy");
            page.alias(&Rig::address(host), &format!("10.0.0.{host}"));
        }
    }

    /// Runs a command of `page` that must succeed, compares its output, and returns it.
    pub(crate) fn follow(&self, page: &mut Page, line: &str) -> String {
        let printed = self.expect(0, &format!("exec 2>&1; {line}")).out;
        page.check(line, &printed);
        printed
    }

    pub(crate) fn shell(&self, line: &str) -> Command {
        let built = Path::new(env!("CARGO_BIN_EXE_levelhead")).parent().unwrap().display();
        let path = format!("{}:{built}:{}", self.bin().display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new(&self.prefix[0]);
        shell.args(&self.prefix[1..]).args(["sh", "-c", line]).current_dir(self.path(""));
        shell.env_clear().env("PATH", path).env("USER", self.user).env("HOME", &self.root);
        shell.envs(executor_os::backend::variable());
        shell.env("XDG_STATE_HOME", self.root.join("state")).stdin(std::process::Stdio::null());
        shell
    }

    /// Runs a command line, and asserts its exit code.
    pub(crate) fn expect(&self, exit: i32, line: &str) -> Done {
        let output = self.shell(line).output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let done = Done {
            code: code(output.status),
            out: text(&output.stdout),
            err: text(&output.stderr),
        };
        assert_eq!(done.code, exit, "{line}: {done:?}");
        done
    }

    pub(crate) fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.expect(0, &format!("{line} --json")).out).unwrap()
    }

    /// The host on which the driver runs. `None` for the hub, and if there is no driver.
    pub(super) fn driver_host(&self, rig: &Rig) -> Option<usize> {
        rig.host_of(self.driver_pid()?)
    }

    pub(super) fn driver_pid(&self) -> Option<i32> {
        self.json("levelhead status")["driver"]["pid"].as_i64()?.try_into().ok()
    }

    pub(super) fn nodes(&self) -> PidsBySlot {
        workload_pids(&self.uuid)
    }

    /// Removes the checkout and its state, like a laptop that is gone.
    pub(super) fn remove(self) {
        fs::remove_dir_all(self.root).unwrap();
    }
}

/// The run's directory on a server.
pub(super) fn home(rig: &Rig, host: usize) -> PathBuf {
    rig.home(host).join(".levelhead/drivers/shop")
}

/// The lines of a file in a host's home, which may be missing.
pub(super) fn lines(rig: &Rig, host: usize, name: &str) -> Vec<String> {
    let text = fs::read_to_string(rig.home(host).join(name)).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

/// For each of the first `count` hosts, the servers whose key it accepts for a login.
pub(super) fn accepted(rig: &Rig, count: usize) -> Vec<Vec<usize>> {
    let server_of = |line: &String| {
        let has_key = |server: &usize| {
            let key = fs::read_to_string(home(rig, *server).join("ssh/id_ed25519.pub"));
            key.is_ok_and(|key| line.contains(key.trim()))
        };
        (1..=count).find(has_key).unwrap_or(0)
    };
    let of = |host| {
        lines(rig, host, ".ssh/authorized_keys")
            .iter()
            .filter(|line| !line.starts_with("restrict,command=\"cat "))
            .map(server_of)
            .collect()
    };
    (1..=count).map(of).collect()
}

#[track_caller]
pub(super) fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in:\n{text}");
    }
}
