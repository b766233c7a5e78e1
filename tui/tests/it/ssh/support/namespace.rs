//! A private network namespace that ends with the test, even if the test is killed.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    os::unix::process::CommandExt as _,
    process::{Child, ChildStdout, Command, Stdio},
};

/// Holds the namespace. At each line of input and at its end, it kills the other processes there,
/// all of which the test has started. It freezes them first: as in a power cut, none may see another
/// die and report that.
const KEEPER: &str = r#"
    [ /proc/$$/ns/net -ef /proc/$PPID/ns/net ] && exit 1
    clear() {
        for signal in STOP KILL KILL KILL; do for p in /proc/[0-9]*; do
            [ "$p" != /proc/$$ ] && [ "$p/ns/net" -ef /proc/$$/ns/net ] && kill -s $signal "${p#/proc/}"
        done; done 2>/dev/null
    }
    trap '' PIPE; hostname "$1" && ip link set lo up && echo ready || exit 1
    while read -r _; do clear; echo ready; done; clear
"#;

pub(super) struct Namespace {
    keeper: Child,
    replies: BufReader<ChildStdout>,
}

impl Namespace {
    /// `None` if this user may not create one.
    pub(super) fn new(hostname: &str) -> Option<Self> {
        let mut unshare = Command::new("unshare");
        unshare.args(["--net", "--uts", "sh", "-c", KEEPER, "sh", hostname]).process_group(0);
        unshare.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut keeper = unshare.spawn().ok()?;
        let replies = BufReader::new(keeper.stdout.take().unwrap());
        let mut namespace = Self { keeper, replies };
        namespace.is_ready().then_some(namespace)
    }

    fn is_ready(&mut self) -> bool {
        let mut line = String::new();
        self.replies.read_line(&mut line).is_ok() && line == "ready\n"
    }

    pub(super) fn pid(&self) -> u32 {
        self.keeper.id()
    }

    /// The words that run a program in the namespace, under the same pid.
    pub(super) fn prefix(&self) -> Vec<String> {
        ["nsenter", "-t", &self.pid().to_string(), "-n", "-u", "--"].map(str::to_owned).into()
    }

    pub(super) fn command(&self, program: &str) -> Command {
        let prefix = self.prefix();
        let mut command = Command::new(&prefix[0]);
        command.args(&prefix[1..]).arg(program).stdin(Stdio::null());
        command
    }

    /// Runs a script that must succeed, and returns its output.
    pub(super) fn sh(&self, script: &str) -> String {
        let output = self.command("sh").args(["-ec", script]).output().unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Kills every process in the namespace.
    pub(super) fn clear(&mut self) {
        self.keeper.stdin.as_mut().unwrap().write_all(b"\n").unwrap();
        assert!(self.is_ready());
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        drop(self.keeper.stdin.take());
        drop(self.keeper.wait());
    }
}
