//! A home directory with projects whose runs are found by their paths.

use std::{
    fs::{self, File},
    path::PathBuf,
    process::{Child, Command, Stdio},
    time::Instant,
};

use rustix::process::{Pid, Signal, kill_process};

use crate::support::{
    processes::mentioning,
    world::{POLL_INTERVAL, TIMEOUT, code, ended, send, until_true},
};

pub(crate) struct Laptop(tempfile::TempDir);

/// A running `dev`, with its output in a file of the project.
pub(crate) struct Dev {
    child: Child,
    output: PathBuf,
}

impl Laptop {
    /// Makes the project `main` with the cluster file `body`.
    pub(crate) fn new(body: &str) -> Self {
        let laptop = Self(tempfile::tempdir().unwrap());
        fs::create_dir(laptop.path("")).unwrap();
        laptop.write("cluster.toml", &format!("run = 'shop'\n{body}"));
        laptop
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join("main").join(name)
    }

    pub(crate) fn write(&self, name: &str, text: &str) {
        fs::write(self.path("new.tmp"), text).unwrap();
        fs::rename(self.path("new.tmp"), self.path(name)).unwrap();
    }

    fn shell(&self, script: &str) -> Command {
        let binary = PathBuf::from(env!("CARGO_BIN_EXE_levelhead"));
        let path =
            format!("{}:{}", binary.parent().unwrap().display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("sh");
        shell.env("PATH", path).env("XDG_STATE_HOME", self.0.path());
        shell.env_remove("LEVELHEAD_FILE").env_remove("LEVELHEAD_STATE_DIR");
        shell
            .args(["-ec", &format!("exec 2>&1; {script}")])
            .current_dir(self.path(""))
            .stdin(Stdio::null());
        shell
    }

    /// The line that gives an interactive shell the folder and the variables of `main`.
    pub(crate) fn login(&self) -> String {
        let binary = PathBuf::from(env!("CARGO_BIN_EXE_levelhead"));
        let (programs, home) = (binary.parent().unwrap().display(), self.0.path().display());
        format!("export PATH={programs}:$PATH XDG_STATE_HOME={home}; cd {home}/main; clear")
    }

    /// Runs `script` in `main`, checks its exit code, and returns its output.
    pub(crate) fn expect(&self, expected: i32, script: &str) -> String {
        let output = self.shell(script).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert_eq!(code(output.status), expected, "{script}: {text}");
        text
    }

    pub(crate) fn dev(&self, words: &str) -> Dev {
        self.dev_after("true", words)
    }

    /// Starts `dev` in a shell that has run `script`.
    pub(crate) fn dev_after(&self, script: &str, words: &str) -> Dev {
        let output = self.path("said");
        let mut shell = self.shell(&format!("{script}; exec levelhead dev {words}"));
        Dev { child: shell.stdout(File::create(&output).unwrap()).spawn().unwrap(), output }
    }

    pub(crate) fn ready(&self) -> String {
        let status: serde_json::Value = self.expect(0, "levelhead status --json").parse().unwrap();
        let ready = status["nodes"].as_array().unwrap().iter().filter(|node| node["ready"] == true);
        ready.map(|node| node["slot"].as_str().unwrap()).collect::<Vec<_>>().join(" ")
    }

    pub(crate) fn until_nothing_runs(&self) {
        until_true("nothing runs", || mentioning(&self.0.path().join("levelhead")).is_empty());
    }
}

impl Drop for Laptop {
    fn drop(&mut self) {
        drop(self.shell("levelhead down --yes --volumes --typed shop --timeout 20s").output());
        for pid in
            mentioning(&self.0.path().join("levelhead")).into_iter().filter_map(Pid::from_raw)
        {
            kill_process(pid, Signal::KILL).unwrap_or_default();
        }
    }
}

impl Dev {
    /// Waits for `text`, and returns all output so far.
    pub(crate) fn says(&self, text: &str) -> String {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let output = fs::read_to_string(&self.output).unwrap();
            if output.contains(text) {
                return output;
            }
            assert!(Instant::now() < deadline, "timed out waiting for `{text}` in\n{output}");
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    pub(crate) fn send(&self, signal: Signal) {
        send(&self.child, signal);
    }

    pub(crate) fn exits_with(&mut self, expected: i32) -> String {
        assert_eq!(code(ended(&mut self.child)), expected, "{}", self.says(""));
        self.says("")
    }

    pub(crate) fn interrupt(mut self) -> String {
        self.send(Signal::INT);
        self.exits_with(130)
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        drop(self.child.kill().and_then(|()| self.child.wait()));
    }
}
