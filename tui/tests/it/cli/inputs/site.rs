//! A directory with its own default state directory, in which command lines run in a shell.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use checkpoint::sqlite::reader::Reader;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use crate::support::{
    processes::{PidsBySlot, kill_all, mentioning, workload_pids},
    world::{Done, code, until_true},
};

/// One node that does nothing. Further keys of its group may follow.
pub(super) const IDLE: &str =
    "run = \"shop\"\n[group.web]\nboot.command = \"sleep 600\"\nboot.settle = \"20ms\"\n";

pub(super) struct Site {
    driver: Option<Child>,
    dir: TempDir,
}

impl Site {
    pub(super) fn new() -> Self {
        Self { driver: None, dir: tempfile::tempdir().unwrap() }
    }

    /// Creates or replaces a file atomically.
    pub(super) fn write(&self, name: &str, text: &str) {
        let (new, path) = (self.dir.path().join("new"), self.dir.path().join(name));
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&new, text).unwrap();
        fs::rename(new, path).unwrap();
    }

    fn shell(&self, line: &str) -> Command {
        let bin = Path::new(env!("CARGO_BIN_EXE_levelhead")).parent().unwrap().display();
        let mut shell = Command::new("sh");
        shell.env_clear().env("PATH", format!("{bin}:{}", std::env::var("PATH").unwrap()));
        shell.env("XDG_STATE_HOME", self.dir.path()).current_dir(self.dir.path());
        shell.stdin(Stdio::null()).args(["-c", line]);
        shell
    }

    /// Runs a command line and asserts its exit code.
    pub(super) fn expect(&self, exit: i32, line: &str) -> Done {
        let output = self.shell(line).output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let (out, err) = (text(&output.stdout), text(&output.stderr));
        let done = Done { code: code(output.status), out, err };
        assert_eq!(done.code, exit, "{line}: {done:?}");
        done
    }

    pub(super) fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.expect(0, &format!("{line} --json")).out).unwrap()
    }

    pub(super) fn status(&self) -> Value {
        self.json("levelhead status")
    }

    /// The workloads of the run that `status`, a command line, shows.
    pub(super) fn pids(&self, status: &str) -> PidsBySlot {
        workload_pids(self.json(status)["uuid"].as_str().unwrap())
    }

    /// Starts a driver for `cluster.toml` with `variables`, in place of the previous one.
    pub(super) fn drive(&mut self, variables: &str) {
        self.kill_driver();
        let line = format!("exec env {variables} levelhead driver >driver.log 2>&1");
        self.driver = Some(self.shell(&line).spawn().unwrap());
        until_true("the driver has read its file", || {
            let out = self.shell("levelhead status --json").output().unwrap().stdout;
            let view: Value = serde_json::from_slice(&out).unwrap_or_default();
            view["driver"].is_object() && view["state"] != "converging"
        });
    }

    pub(super) fn kill_driver(&mut self) {
        if let Some(mut driver) = self.driver.take() {
            drop(driver.kill());
            drop(driver.wait());
        }
    }

    /// The state directories of all runs.
    pub(super) fn runs(&self) -> Vec<PathBuf> {
        let entries = self.dir.path().join("levelhead").read_dir().into_iter().flatten();
        entries.map(|entry| entry.unwrap().path()).collect()
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        self.kill_driver();
        for dir in self.runs() {
            if dir.join("background.fifo").exists() {
                mentioning(&dir).into_iter().filter_map(Pid::from_raw).for_each(|pid| {
                    kill_process(pid, Signal::KILL).unwrap_or_default();
                });
            }
            let row = Reader::open(&dir).and_then(|reader| reader.shape());
            if let Ok(Some(row)) = row {
                kill_all(&row.shape.uuid.to_string());
            }
        }
    }
}

/// The suggested command at the end of a plan.
pub(super) fn next_of(plan: &Done) -> &str {
    plan.out.lines().find_map(|line| line.strip_prefix("next: ")).unwrap()
}
