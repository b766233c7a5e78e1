//! A test run of the real binary, with its own config file and state directory, cleaned up on drop.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{BufRead as _, BufReader, Write as _},
    os::unix::net::UnixStream,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use checkpoint::sqlite::reader::Reader;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use super::{
    processes::{PidsBySlot, kill_all, workload_pids},
    watchdog,
};

/// The timeout for every wait. It is generous because a loaded machine is slow.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(90);
/// Is set in the copy of a test that runs on the network of a Kubernetes cluster.
pub(crate) const NAMESPACE: &str = "LEVELHEAD_TEST_NAMESPACE";
/// The shortest delay between two checks of a condition.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// How long a watch may go on before `status` is asked anyway.
const WATCH_MAX: Duration = Duration::from_secs(2);

/// The flags with which `up` leaves no driver, whatever the file declares.
const ONCE: [&str; 2] = ["--once", "--allow=unsupervised"];

/// Is set once a test uses the Docker Engine, which all tests share.
pub(crate) static USES_ENGINE: AtomicBool = AtomicBool::new(false);

/// The timeout for a wait or a command. In a cluster, each Pod takes seconds even on an idle machine.
/// A busy engine on a slow machine takes half a minute to replace one container.
fn patience() -> Duration {
    if std::env::var_os(NAMESPACE).is_some() {
        TIMEOUT * 4
    } else if USES_ENGINE.load(Ordering::Relaxed) {
        TIMEOUT * 3
    } else {
        TIMEOUT
    }
}

/// The exit code and output of a finished command.
#[derive(Debug)]
pub(crate) struct Done {
    pub(crate) code: i32,
    pub(crate) out: String,
    pub(crate) err: String,
}

impl Done {
    /// The suggestion on the `next:` line of stderr.
    pub(crate) fn next(&self) -> &str {
        let next = self.err.lines().find_map(|line| line.strip_prefix("next: "));
        next.unwrap_or_else(|| panic!("no suggested next step: {self:?}"))
    }
}

/// A run in its own temporary directory.
pub(crate) struct World {
    drivers: Vec<Child>,
    uuid: String,
    /// The version in the header of the config file.
    version: u8,
    state: PathBuf,
    /// The config file that is passed to commands.
    named: PathBuf,
    /// The words before the binary in every command, such as those that enter a namespace.
    prefix: Vec<String>,
    /// See [`World::supervised`].
    is_supervised: bool,
    dir: TempDir,
}

/// Polls `found` until it returns a value. Panics on timeout, naming the condition `what`.
pub(crate) fn until<T>(what: &str, mut found: impl FnMut() -> Option<T>) -> T {
    let begun = Instant::now();
    loop {
        if let Some(found) = found() {
            return found;
        }
        assert!(begun.elapsed() < patience(), "timed out waiting until {what}");
        // Most checks start a process, so a long wait would use a whole core without a backoff.
        thread::sleep((begun.elapsed() / 5).clamp(POLL_INTERVAL, 20 * POLL_INTERVAL));
    }
}

/// Polls until `holds` returns true.
pub(crate) fn until_true(what: &str, mut holds: impl FnMut() -> bool) {
    until(what, || holds().then_some(()));
}

/// A port for a server that a test starts next. The kernel could give a port from `bind(0)` to any
/// connection as soon as it is released.
pub(crate) fn free_port() -> u16 {
    executor_os::ports::free_ports().next().expect("no port is free")
}

/// A group of HTTP servers that become ready quickly, but not stable within a test.
pub(crate) fn servers(name: &str, count: u32) -> String {
    group(name, count, r#"["{levelhead}", "node", "--port", "{port}"]"#)
}

/// A group that runs `command`.
pub(crate) fn group(name: &str, count: u32, command: &str) -> String {
    format!(
        "[group.{name}]\ncount = {count}\n\
         [group.{name}.boot]\ncommand = {command}\nports = [\"http\"]\nsettle = \"50ms\"\n\
         [group.{name}.policy]\nstable = \"30m\"\n"
    )
}

/// Lengthens the settle time, so that a workload that exits immediately never joins, even if its
/// exit is noticed late.
pub(crate) fn unsettled(body: &str) -> String {
    body.replace("settle = \"50ms\"", "settle = \"1m\"")
}

impl World {
    /// A run with the groups of `body`.
    pub(crate) fn new(body: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path().join("state");
        Self::at(dir, state, body)
    }

    /// A run whose file has version 1, for a test of what that version does.
    pub(crate) fn of_version_1(body: &str) -> Self {
        let mut world = Self::new(body);
        world.version = 1;
        world.write(body);
        world
    }

    /// A run that keeps its state in `state`.
    pub(crate) fn at(dir: TempDir, state: PathBuf, body: &str) -> Self {
        let uuid = uuid::Uuid::new_v4().to_string();
        let named = dir.path().join("cluster.toml");
        watchdog::register(&uuid, &state);
        let world = Self {
            drivers: Vec::new(),
            uuid,
            version: 2,
            state,
            named,
            prefix: Vec::new(),
            is_supervised: false,
            dir,
        };
        world.write(body);
        world
    }

    /// Lets `up` and `apply` leave a driver, as they do for a user. Most tests control their drivers
    /// themselves, so [`Self::command`] otherwise adds [`ONCE`] to those verbs, unless they have `-d`.
    pub(crate) fn supervised(mut self) -> Self {
        self.is_supervised = true;
        self
    }

    /// Replaces the config file atomically with a header and `body`.
    pub(crate) fn write(&self, body: &str) {
        let head = format!("version = {}\nrun = \"it\"\nuuid = \"{}\"\n", self.version, self.uuid);
        self.write_raw(&format!("{head}{body}"));
    }

    /// Replaces the config file with exactly `text`.
    pub(crate) fn write_raw(&self, text: &str) {
        let new = self.dir.path().join("new.toml");
        fs::write(&new, text).unwrap();
        fs::rename(new, self.file()).unwrap();
    }

    pub(crate) fn uuid(&self) -> &str {
        &self.uuid
    }

    pub(crate) fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub(crate) fn state(&self) -> &Path {
        &self.state
    }

    /// The config file that a driver watches.
    pub(crate) fn file(&self) -> PathBuf {
        self.dir.path().join("cluster.toml")
    }

    /// Passes a copy of the config file to later commands, so that they work while the original is
    /// broken.
    pub(crate) fn use_config_copy(&mut self) {
        self.named = self.dir.path().join("copy.toml");
        fs::copy(self.file(), &self.named).unwrap();
    }

    /// Runs later commands under `prefix`, a program that replaces itself with its arguments.
    pub(crate) fn run_under(&mut self, prefix: Vec<String>) {
        self.prefix = prefix;
    }

    /// `program` under the prefix of [`Self::run_under`].
    pub(crate) fn program(&self, program: &str) -> Command {
        let mut words = self.prefix.iter().map(String::as_str).chain([program]);
        let mut command = Command::new(words.next().unwrap());
        command.args(words);
        command
    }

    /// A `levelhead` command with `words` as arguments. `FILE` is replaced by the config file's
    /// path. `up` leaves no driver, unless the run is [supervised](Self::supervised).
    pub(crate) fn command(&self, words: &[&str]) -> Command {
        let mut command = self.program(env!("CARGO_BIN_EXE_levelhead"));
        for variable in ["LEVELHEAD_STATE_DIR", "LEVELHEAD_FILE", "LEVELHEAD_CONFIG", "RUST_LOG"] {
            command.env_remove(variable);
        }
        // Ignore the settings of the user who runs the tests.
        command.env("XDG_CONFIG_HOME", self.dir.path());
        command.current_dir(self.dir.path()).arg("--state-dir").arg(&self.state);
        command.stdin(Stdio::null());
        let file = &self.named;
        for word in words {
            match *word {
                "FILE" => command.arg(file),
                word => command.arg(word),
            };
        }

        let applies_file = matches!(words.first(), Some(&("up" | "apply")));
        let chooses =
            words.iter().any(|word| ["-d", "--once", "--dry-run", "--help"].contains(word));
        if applies_file && !chooses && !self.is_supervised {
            command.args(ONCE);
        }
        command
    }

    /// Starts a command with its output in `{name}.out` and `{name}.err`.
    pub(crate) fn spawn(&self, name: &str, words: &[&str]) -> Child {
        let file = |end: &str| File::create(self.dir.path().join(format!("{name}.{end}"))).unwrap();
        self.command(words).stdout(file("out")).stderr(file("err")).spawn().unwrap()
    }

    /// Runs a command to completion.
    pub(crate) fn run(&self, words: &[&str]) -> Done {
        let name = format!("run-{:?}", thread::current().id());
        let mut child = self.spawn(&name, words);
        let read = |end: &str| {
            fs::read_to_string(self.dir.path().join(format!("{name}.{end}"))).unwrap_or_default()
        };
        // On a loaded machine, a deploy with a rollback takes minutes. One that hangs prints nothing new.
        let deadline = Instant::now() + 2 * TIMEOUT;
        let mut printed = 0;
        let mut printed_at = Instant::now();
        while child.try_wait().unwrap().is_none()
            && Instant::now() < deadline
            && printed_at.elapsed() < TIMEOUT / 3
        {
            let length = fs::metadata(self.dir.path().join(format!("{name}.err")))
                .map_or(0, |file| file.len());
            if length != printed {
                printed = length;
                printed_at = Instant::now();
            }
            thread::sleep(POLL_INTERVAL);
        }
        let status = ended_in_time(&mut child);
        let Some(status) = status else {
            panic!("{words:?} did not exit:\n{}{}", read("out"), read("err"));
        };
        Done { code: code(status), out: read("out"), err: read("err") }
    }

    /// Runs a suggested command verbatim, in a shell without the run's variables.
    pub(crate) fn paste(&self, command: &str) -> Done {
        let words = command.strip_prefix("levelhead ").expect("a levelhead command");
        let mut shell = self.program("sh");
        for variable in ["LEVELHEAD_STATE_DIR", "LEVELHEAD_FILE", "RUST_LOG"] {
            shell.env_remove(variable);
        }
        let line = format!("'{}' {words}", env!("CARGO_BIN_EXE_levelhead"));
        shell.current_dir(self.dir.path()).stdin(Stdio::null()).args(["-c", &line]);
        let output = shell.output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Done { code: code(output.status), out: text(&output.stdout), err: text(&output.stderr) }
    }

    /// Runs a command and asserts its exit code.
    pub(crate) fn expect(&self, code: i32, words: &[&str]) -> Done {
        let done = self.run(words);
        assert_eq!(done.code, code, "{words:?}: {done:?}");
        done
    }

    /// Runs a command with `--json`, and parses its output.
    pub(crate) fn json(&self, words: &[&str]) -> Value {
        let words: Vec<&str> = words.iter().copied().chain(["--json"]).collect();
        serde_json::from_str(&self.expect(0, &words).out).unwrap()
    }

    /// Starts a driver, waits until it responds, and returns its pid.
    pub(crate) fn drive(&mut self) -> u32 {
        let child = self.spawn(&format!("driver-{}", self.drivers.len()), &["driver", "FILE"]);
        let pid = child.id();
        self.drivers.push(child);
        until_true("the driver answers", || self.driver_pid() == Some(u64::from(pid)));
        pid
    }

    fn driver_pid(&self) -> Option<u64> {
        // The socket appears shortly after the lock is taken, so `status` may fail until then.
        let done = self.run(&["status", "FILE", "--json"]);
        let view: Value = serde_json::from_str(&done.out).ok()?;
        view["driver"]["pid"].as_u64()
    }

    /// Sends `signal` to the most recently started driver, and returns its exit code.
    pub(crate) fn end_driver(&mut self, signal: Signal) -> i32 {
        let mut child = self.drivers.pop().unwrap();
        send(&child, signal);
        code(ended(&mut child))
    }

    /// Kills every driver of this run.
    pub(crate) fn stop_drivers(&mut self) {
        for mut driver in self.drivers.drain(..) {
            // The driver may already have exited.
            drop(driver.kill());
            drop(driver.wait());
        }
    }

    /// The output of `status --json`.
    pub(crate) fn status(&self) -> Value {
        self.json(&["status", "FILE"])
    }

    /// Every journaled event, oldest first.
    pub(crate) fn events(&self) -> Vec<Value> {
        let done = self.expect(0, &["events", "FILE", "--limit", "100000", "--json"]);
        done.out.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// The events of one kind about `subject`.
    pub(crate) fn events_of(&self, kind: &str, subject: &str) -> Vec<Value> {
        let of = |event: &Value| event["kind"] == kind && event["subject"] == subject;
        self.events().into_iter().filter(of).collect()
    }

    /// The live workloads by slot.
    pub(crate) fn alive(&self) -> PidsBySlot {
        workload_pids(&self.uuid)
    }

    /// The pid of each slot's workload. Asserts that each slot has exactly one.
    pub(crate) fn pids(&self) -> BTreeMap<String, i32> {
        let one = |(slot, pids): (String, Vec<i32>)| {
            assert_eq!(pids.len(), 1, "{slot} has the processes {pids:?}");
            (slot, pids[0])
        };
        self.alive().into_iter().map(one).collect()
    }

    /// Waits until the run has a config applied and its state is `word`.
    pub(crate) fn until_state(&self, word: &str) -> Value {
        until(&format!("the run is {word}"), || {
            self.watch_for(word);
            let view = self.status();
            (view["state"] == word && view["generation"] != 0).then_some(view)
        })
    }

    /// Waits a short while for the driver's watch to mention `word`, which is cheaper than to start
    /// `status` again and again. Returns at once if no driver listens.
    fn watch_for(&self, word: &str) {
        let Ok(mut socket) = UnixStream::connect(self.state.join("control.sock")) else { return };
        let request = b"GET /v1/watch HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
        if socket.set_read_timeout(Some(WATCH_MAX)).and(socket.write_all(request)).is_err() {
            return;
        }

        let begun = Instant::now();
        let quoted = format!("\"{word}\"");
        for line in BufReader::new(socket).lines().map_while(Result::ok) {
            if line.contains(&quoted) || begun.elapsed() > WATCH_MAX {
                return;
            }
        }
    }

    /// Waits until the current pass is in the journal. A driver publishes a pass before it is on
    /// disk.
    pub(crate) fn until_written(&self) {
        let shown = self.status()["pass"].as_u64().unwrap();
        until_true("the current pass is in the journal", || {
            let last = Reader::open(&self.state).unwrap().passes(1).unwrap();
            last.first().is_some_and(|row| row.pass.get() >= shown)
        });
    }

    /// The names of the leases that the process provider keeps.
    pub(crate) fn leases(&self) -> Vec<String> {
        let dir = self.state.join("providers/process");
        let Ok(entries) = fs::read_dir(dir) else { return Vec::new() };
        let mut names: Vec<String> = entries
            .filter(|entry| entry.as_ref().unwrap().file_type().unwrap().is_dir())
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .filter(|name| !["data", ".pipes", ".shims"].contains(&name.as_str()))
            .filter(|name| !name.starts_with(".last."))
            .collect();
        names.sort();
        names
    }
}

impl Drop for World {
    fn drop(&mut self) {
        self.stop_drivers();
        if self.state.join("background.fifo").exists() {
            drop(self.command(&["driver", "--stop", "FILE"]).output());
        }
        if !self.alive().is_empty() {
            let down = self.command(&["down", "--yes", "--timeout", "30s", "FILE"]).output();
            if !self.alive().is_empty() {
                eprintln!("down left processes: {down:?}");
            }
        }
        kill_all(&self.uuid);
        watchdog::release(&self.uuid);
    }
}

/// The node `slot` of a status.
pub(crate) fn node<'a>(view: &'a Value, slot: &str) -> &'a Value {
    let nodes = view["nodes"].as_array().unwrap();
    nodes.iter().find(|node| node["slot"] == slot).unwrap_or(&Value::Null)
}

/// Sends `signal` to a child that has not been reaped.
pub(crate) fn send(child: &Child, signal: Signal) {
    let pid = i32::try_from(child.id()).unwrap();
    kill_process(Pid::from_raw(pid).unwrap(), signal).unwrap();
}

/// Sends SIGKILL to a process.
pub(crate) fn kill(pid: i32) {
    kill_process(Pid::from_raw(pid).unwrap(), Signal::KILL).unwrap();
}

/// Waits for a child. On timeout, kills it and fails the test.
pub(crate) fn ended(child: &mut Child) -> ExitStatus {
    ended_in_time(child).expect("the command did not exit")
}

fn ended_in_time(child: &mut Child) -> Option<ExitStatus> {
    let deadline = Instant::now() + patience();
    loop {
        if let Some(status) = child.try_wait().unwrap() {
            return Some(status);
        }
        if Instant::now() >= deadline {
            child.kill().unwrap();
            child.wait().unwrap();
            return None;
        }
        thread::sleep(POLL_INTERVAL);
    }
}

/// The exit code, or 128 plus the signal number, as in a shell.
pub(crate) fn code(status: ExitStatus) -> i32 {
    use std::os::unix::process::ExitStatusExt as _;
    status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or(0))
}
