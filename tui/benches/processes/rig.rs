//! Runs the real binary with a scratch cluster file and state, and cleans up its processes.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use serde::Deserialize;

use crate::{
    proc,
    stub::{Stamps, Stub, wait_until},
};

/// How long a node must run before it counts as joined.
#[derive(Clone, Copy)]
pub(crate) enum Settle {
    /// Zero, so that only Levelhead's own work is measured.
    None,
    /// The default settle time.
    Default,
}

/// The relevant fields of `levelhead status --json`.
#[derive(Deserialize)]
pub(crate) struct View {
    pub(crate) state: String,
    pub(crate) ready: usize,
    pub(crate) orphans: Vec<serde_json::Value>,
}

impl View {
    /// True if the run has converged with `n` nodes.
    pub(crate) fn is_up(&self, n: usize) -> bool {
        self.state == "converged" && self.ready == n
    }
}

/// One run.
pub(crate) struct Rig {
    dir: PathBuf,
    program: PathBuf,
    pub(crate) stamps: Stamps,
    driver: Option<Child>,
}

impl Rig {
    /// Writes a cluster file with `count` nodes, without starting anything.
    pub(crate) fn new(
        home: &Path,
        name: &str,
        stub: &Stub,
        count: usize,
        settle: Settle,
    ) -> io::Result<Self> {
        let dir = home.join(name);
        fs::create_dir(&dir)?;
        let stamps = Stamps(dir.join("stamps"));
        let settle = match settle {
            Settle::None => "settle = \"0ms\"",
            Settle::Default => "",
        };
        // Nodes become stable after one second, to keep the benchmark short.
        let text = format!(
            "version = 1\nrun = \"bench\"\nuuid = \"5b8f2b0e-64a7-4f0c-9a55-0f7c1f0e2d11\"\n\
             confirm = \"auto\"\nparallelism = 32\n\
             [group.n]\ncount = {count}\n\
             [group.n.boot]\ncommand = ['{}']\nenv = {{ STAMPS = '{}' }}\n{settle}\n\
             [group.n.policy]\nstable = \"1s\"\n",
            stub.program.display(),
            stamps.0.display()
        );
        fs::write(dir.join("cluster.toml"), text)?;
        let program = PathBuf::from(env!("CARGO_BIN_EXE_levelhead"));
        Ok(Self { dir, program, stamps, driver: None })
    }

    fn state(&self) -> PathBuf {
        self.dir.join("state")
    }

    /// Builds a quiet `levelhead` command with a clean environment.
    pub(crate) fn command(&self, words: &[&str]) -> io::Result<Command> {
        let mut command = Command::new(&self.program);
        let log = File::options().create(true).append(true).open(self.dir.join("stderr.log"))?;
        command.env_clear().env("PATH", "/usr/bin:/bin").env("HOME", &self.dir);
        command.arg("--state-dir").arg(self.state()).args(words);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).current_dir(&self.dir);
        Ok(command)
    }

    /// Starts a driver, and returns the time just before.
    pub(crate) fn drive(&mut self) -> io::Result<u64> {
        let begun = proc::now();
        self.driver = Some(self.command(&["driver", "cluster.toml"])?.spawn()?);
        Ok(begun)
    }

    /// The driver's pid.
    pub(crate) fn driver_pid(&self) -> io::Result<u32> {
        let driver = self.driver.as_ref().map(Child::id);
        driver.ok_or_else(|| io::Error::other("no driver is running"))
    }

    /// Kills the driver with SIGKILL.
    pub(crate) fn kill_driver(&mut self) -> io::Result<()> {
        if let Some(mut driver) = self.driver.take() {
            driver.kill()?;
            driver.wait()?;
        }
        Ok(())
    }

    /// The driver's current view, or `None` if no driver responds.
    pub(crate) fn view(&self) -> io::Result<Option<View>> {
        let mut command = self.command(&["status", "--json", "cluster.toml"])?;
        let stdout = command.stdout(Stdio::piped()).output()?.stdout;
        let view = serde_json::from_slice::<View>(&stdout).ok();
        Ok(view.filter(|view| view.state != "unattended"))
    }

    /// Waits until the run has converged with `n` nodes.
    pub(crate) fn wait_up(&self, n: usize) -> io::Result<View> {
        let mut found = None;
        wait_until("the fleet to be up", || {
            found = self.view()?.filter(|view| view.is_up(n));
            Ok(found.is_some())
        })?;
        found.ok_or_else(|| io::Error::other("the driver stopped responding"))
    }

    /// The pids of the running nodes.
    pub(crate) fn alive(&self) -> io::Result<Vec<i32>> {
        let all = self.stamps.read(0)?;
        Ok(all.iter().map(|stamp| stamp.pid).filter(|pid| self.is_ours(*pid)).collect())
    }

    /// True if `pid` is a running node of this benchmark. Guards against pid reuse.
    fn is_ours(&self, pid: i32) -> bool {
        let program = fs::read_link(format!("/proc/{pid}/exe"));
        program.is_ok_and(|program| self.dir.parent().is_some_and(|home| program.starts_with(home)))
            && proc::runs(pid)
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        // Kill the driver first, so that it cannot restart the nodes.
        let nodes = self.kill_driver().and_then(|()| self.alive());
        nodes.unwrap_or_default().into_iter().for_each(proc::kill);
        // The files are removed only when the whole benchmark ends. On some file systems, creating
        // files right after deleting others is slow, which would distort the next case.
    }
}
