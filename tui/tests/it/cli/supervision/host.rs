//! A run with its own copy of the binary, operated by the current user or by `nobody`.

use std::{
    fs::{self, File, Permissions},
    os::unix::{
        fs::{PermissionsExt as _, chown},
        process::CommandExt as _,
    },
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use rustix::process::geteuid;
use serde_json::Value;
use tempfile::TempDir;

use crate::support::{
    processes::kill_all,
    world::{node, until, until_true},
};

const NOBODY: u32 = 65_534;
const BINARY: &str = env!("CARGO_BIN_EXE_levelhead");

pub(crate) struct Host {
    driver: Option<Child>,
    uid: Option<u32>,
    pub(crate) uuid: String,
    dir: TempDir,
}

impl Host {
    /// An `unprivileged` run has no writable cgroup, unless one is delegated to the user who runs the tests.
    pub(crate) fn new(unprivileged: bool) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let uid = (unprivileged && geteuid().is_root()).then_some(NOBODY);
        fs::set_permissions(dir.path(), Permissions::from_mode(0o755)).unwrap();
        chown(dir.path(), uid, uid).unwrap();
        let host = Self { driver: None, uid, uuid: uuid::Uuid::new_v4().to_string(), dir };
        let binary = host.path("levelhead");
        if fs::hard_link(BINARY, &binary).is_err() {
            fs::copy(BINARY, binary).unwrap();
        }
        host
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Writes the cluster file with these groups.
    pub(crate) fn declare(&self, groups: &str) {
        self.declare_in(1, groups);
    }

    /// Like [`Self::declare`], in this version of the format.
    pub(crate) fn declare_in(&self, version: u32, groups: &str) {
        let head = format!("version = {version}\nrun = \"it\"\nuuid = \"{}\"\n", self.uuid);
        self.install("cluster.toml", &(head + groups));
    }

    pub(crate) fn install(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
        fs::set_permissions(self.path(name), Permissions::from_mode(0o755)).unwrap();
    }

    /// Replaces the binary as a package manager does.
    pub(crate) fn replace_binary(&self) {
        fs::copy(BINARY, self.path("new")).unwrap();
        fs::rename(self.path("new"), self.path("levelhead")).unwrap();
    }

    fn command(&self, words: &str) -> Command {
        let mut command = Command::new(self.path("levelhead"));
        command.args(words.split(' ')).current_dir(self.dir.path()).stdin(Stdio::null());
        command.env_clear().env("PATH", "/usr/bin:/bin").env("HOME", self.dir.path());
        command.envs(executor_os::backend::variable());
        if let Some(uid) = self.uid {
            command.uid(uid).gid(uid);
        }
        command
    }

    /// Runs a command that must succeed, and returns all that it printed.
    pub(crate) fn run(&self, words: &str) -> String {
        let output = self.command(words).output().unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.success(), "{words}: {text}");
        text
    }

    pub(crate) fn status(&self) -> Value {
        let output = self.command("status --json").output().unwrap();
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }

    pub(crate) fn drive(&mut self) {
        let log = File::create(self.path("driver.log")).unwrap();
        let driver = self.command("driver").stderr(log).spawn().unwrap();
        let pid = driver.id();
        self.driver = Some(driver);
        until_true("the driver answers", || self.status()["driver"]["pid"] == pid);
    }

    pub(crate) fn kill_driver(&mut self) {
        if let Some(mut driver) = self.driver.take() {
            drop((driver.kill(), driver.wait()));
        }
    }

    /// The directory of a slot's lease of this attempt.
    pub(crate) fn lease(&self, slot: &str, attempt: u64) -> PathBuf {
        let runs = self.path(".local/state/levelhead");
        let run = fs::read_dir(runs).unwrap().flatten().map(|entry| entry.path());
        let run = run.into_iter().find(|run| run.join("providers").exists()).unwrap();
        run.join(format!("providers/process/{slot}.{attempt}"))
    }

    /// Waits until an attempt of `slot` is ready. Returns the id of its main process and its port.
    pub(crate) fn ready(&self, slot: &str, attempt: u64) -> (i32, String) {
        until_true(&format!("attempt {attempt} of {slot} is ready"), || {
            let view = self.status();
            node(&view, slot)["attempt"] == attempt && node(&view, slot)["ready"] == true
        });
        let first_line = |name: &str| -> Value {
            let text = fs::read_to_string(self.lease(slot, attempt).join(name)).unwrap();
            serde_json::from_str(text.lines().next().unwrap()).unwrap()
        };
        let pid = first_line("process.json")["process"]["pid"].as_i64().unwrap();
        let ports = first_line("owner.json")["ports"].as_object().unwrap().clone();
        (pid.try_into().unwrap(), ports.values().map(Value::to_string).collect())
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.kill_driver();
        drop(self.command("down --yes --volumes --timeout 30s").output());
        kill_all(&self.uuid);
    }
}

/// The fields of `/proc/PID/stat` after the name.
fn stat(pid: i32) -> Option<Vec<String>> {
    let text = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    Some(text.rsplit_once(") ")?.1.split(' ').map(str::to_owned).collect())
}

pub(crate) fn is_alive(pid: i32) -> bool {
    stat(pid).is_some_and(|fields| fields[0] != "Z")
}

pub(crate) fn parent_of(pid: i32) -> Option<i32> {
    stat(pid)?[1].parse().ok()
}

/// The children of a process, zombies included.
pub(crate) fn children_of(parent: i32) -> Vec<i32> {
    let entries = fs::read_dir("/proc").unwrap().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    pids.filter(|pid| parent_of(*pid) == Some(parent)).collect()
}

/// Waits until a node has written process ids to a file, and returns them.
pub(crate) fn pids_in(file: &Path) -> Vec<i32> {
    until(&format!("{} is written", file.display()), || {
        let text = fs::read_to_string(file).ok().filter(|text| text.ends_with('\n'))?;
        text.split_whitespace().map(|pid| pid.parse().ok()).collect()
    })
}
