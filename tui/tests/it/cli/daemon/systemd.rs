//! `levelhead systemd`, against a real user manager in its own cgroup and mount namespace.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use rustix::process::Signal;
use serde_json::Value;

use crate::{
    cli::services::support::proxy_pid,
    support::world::{Done, World, code, ended, send, servers, until_true},
};

const PROGRAM: &str = env!("CARGO_BIN_EXE_levelhead");
const SYSTEMD: &str = "/lib/systemd/systemd";
/// The manager takes over every process of its cgroup, so it moves to an empty one first.
const START: &str = "echo $$ > \"$1/cgroup.procs\"; exec unshare --mount --cgroup sh -ec '
    mount -t cgroup2 none /sys/fs/cgroup; mount -t tmpfs none /run/systemd
    mkdir /run/systemd/system; exec /lib/systemd/systemd --user --unit=basic.target'";

struct Manager<'w> {
    world: &'w World,
    process: Child,
    cgroup: PathBuf,
}

impl<'w> Manager<'w> {
    /// Returns `None` without systemd, or without the right to create cgroups and namespaces.
    fn start(world: &'w World) -> Option<Self> {
        let may_unshare = Command::new("unshare").args(["--mount", "true"]).output().ok()?;
        (Path::new(SYSTEMD).exists() && may_unshare.status.success()).then_some(())?;
        let mounts = fs::read_to_string("/proc/mounts").ok()?;
        let root = mounts.lines().find(|line| line.contains(" cgroup2 "))?.split(' ').nth(1)?;
        let cgroup = Path::new(root).join(format!("levelhead-test-{}", world.uuid()));
        fs::create_dir(&cgroup).ok()?;
        fs::create_dir_all("/run/systemd").ok()?;
        let manager = Self { world, process: spawn(world, &cgroup), cgroup };
        manager.until_it_answers();
        Some(manager)
    }

    fn until_it_answers(&self) {
        until_true("systemd answers", || self.tool("systemctl", &["show-environment"]).code == 0);
    }

    /// Ends the manager as a shutdown does.
    fn stop(&mut self) {
        send(&self.process, Signal::TERM);
        ended(&mut self.process);
    }

    fn start_again(&mut self) {
        self.process = spawn(self.world, &self.cgroup);
        self.until_it_answers();
    }

    fn tool(&self, program: &str, words: &[&str]) -> Done {
        finish(with_session(Command::new(program).arg("--user").args(words), self.world))
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = self.world.command(&[&["systemd"], words, &["-f", "FILE"]].concat());
        with_session(&mut command, self.world);
        command
    }

    fn expect(&self, code: i32, words: &[&str]) -> Done {
        let done = finish(&mut self.command(words));
        assert_eq!(done.code, code, "{words:?}: {done:?}");
        done
    }

    /// Runs a subcommand that must leave the unit's driver running, and returns its status.
    fn json(&self, words: &[&str]) -> Value {
        let done = self.expect(0, &[words, &["--json"]].concat());
        let status: Value = serde_json::from_str(&done.out).unwrap();
        assert_eq!(status["pid"], self.world.status()["driver"]["pid"]);
        status
    }
}

impl Drop for Manager<'_> {
    fn drop(&mut self) {
        if self.process.try_wait().unwrap().is_none() {
            self.stop();
        }
        drop(self.world.command(&["down", "FILE", "--yes"]).output());
        drop(fs::write(self.cgroup.join("cgroup.kill"), "1"));
        let mut remove = Command::new("find");
        remove.arg(&self.cgroup).args(["-depth", "-type", "d", "-delete"]);
        until_true("the cgroup is removed", || remove.output().unwrap().status.success());
    }
}

fn spawn(world: &World, cgroup: &Path) -> Child {
    let mut command = Command::new("sh");
    command.args(["-ec", START, "sh"]).arg(cgroup).stdin(Stdio::null());
    with_session(&mut command, world).spawn().unwrap()
}

fn with_session<'c>(command: &'c mut Command, world: &World) -> &'c mut Command {
    let variables = ["HOME", "XDG_RUNTIME_DIR", "XDG_CONFIG_HOME"];
    command.env_remove("DBUS_SESSION_BUS_ADDRESS").envs(variables.map(|name| (name, world.dir())))
}

fn finish(command: &mut Command) -> Done {
    let output = command.output().unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Done { code: code(output.status), out: text(&output.stdout), err: text(&output.stderr) }
}

/// Writes another version of the program, which runs `first` before it starts a driver.
fn release(world: &World, name: &str, first: &str) -> String {
    let path = world.dir().join(name);
    let script =
        format!("#!/bin/sh\n[ \"$1\" != driver ] || {{ {first}; }}\nexec '{PROGRAM}' \"$@\"\n");
    fs::write(&path, script).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    path.display().to_string()
}

#[test]
fn a_unit_is_installed_upgraded_and_removed_while_the_nodes_run() {
    let dir = tempfile::tempdir().unwrap();
    let state = dir.path().join("state 100%");
    let world = World::at(dir, state, &format!("{}[service.web]\n", servers("web", 2)));
    let Some(manager) = Manager::start(&world) else {
        crate::skip::missing("systemd, and root to run it in a namespace");
        return;
    };
    manager.expect(71, &["install"]);
    world.expect(0, &["up", "-d", "FILE", "--yes"]);
    let unit = install(&manager);
    // This node is a child of the unit's driver, and so is in the unit's cgroup.
    world.expect(0, &["scale", "web=3", "--file", "FILE", "--yes"]);
    let running = || (world.pids(), proxy_pid(&world, "web").unwrap());
    let before = running();

    assert_ne!(manager.json(&["status"])["pid"], manager.json(&["restart"])["pid"]);
    upgrade_and_roll_back(&manager);
    fail_to_upgrade(&manager);
    assert_eq!(world.until_state("converged")["ready"], 3);

    manager.expect(0, &["uninstall"]);
    manager.expect(0, &["uninstall"]);
    manager.expect(69, &["status"]);
    assert!(!unit.exists() && world.status()["driver"].is_null());
    assert_eq!(running(), before);
}

/// A group whose node appends its name to `events` when it gets its stop signal.
fn saving(world: &World, name: &str, more: &str) -> String {
    format!(
        "[group.{name}]\ncount = 1\nboot.workdir = '{}'\nboot.stop_signal = 'USR1'\n\
         boot.command = ['sh', '-c', \"trap 'echo {name} >> events; exit' USR1; touch {name}.up; sleep 600 & wait\"]\n\
         policy.probes.readiness.exec = ['test', '-e', '{name}.up']\n{more}\n",
        world.dir().display()
    )
}

#[test]
fn a_shutdown_stops_the_nodes_in_order_and_the_next_start_resumes_them() {
    let world = World::new("");
    let hook = "policy.hooks.pre_stop = { command = ['sh', '-c', 'sleep 1; echo hook >> events'] }";
    let web = saving(&world, "web", &format!("after = {{ db = 'ready' }}\n{hook}"));
    world.write(&[saving(&world, "db", ""), saving(&world, "idle", ""), web].concat());
    let Some(mut manager) = Manager::start(&world) else {
        return crate::skip::missing("systemd, and root to run it in a namespace");
    };
    world.expect(0, &["up", "--yes"]);
    let installed = manager.expect(0, &["install"]);
    assert!(installed.err.contains("restart db idle web"), "{installed:?}");
    world.expect(0, &["stop", "idle", "--yes"]);
    world.expect(0, &["restart", "web", "--yes"]);
    let status = manager.json(&["status"]);
    assert_eq!(status["nodes_outside"], serde_json::json!(["db-0"]));

    let events = world.dir().join("events");
    fs::write(&events, "").unwrap();
    manager.stop();
    assert_eq!(fs::read_to_string(&events).unwrap(), "hook\nweb\ndb\n");
    assert!(world.alive().is_empty());

    manager.start_again();
    manager.tool("systemctl", &["start", status["unit"].as_str().unwrap()]);
    let view = world.until_state("converged");
    assert_eq!(world.pids().into_keys().collect::<Vec<_>>(), ["db-0", "web-0"]);
    for node in view["nodes"].as_array().unwrap() {
        assert_eq!((&node["attempt"], &node["failures"]), (&1.into(), &0.into()), "{node}");
    }
    assert_eq!(manager.json(&["status"])["nodes_outside"], serde_json::json!([]));
}

fn install(manager: &Manager<'_>) -> PathBuf {
    let preview = manager.expect(0, &["install", "--dry-run", "--json"]);
    let preview: Value = serde_json::from_str(&preview.out).unwrap();
    let (path, text) = (preview["path"].as_str().unwrap(), preview["text"].as_str().unwrap());
    let unit = PathBuf::from(path);
    fs::create_dir_all(unit.parent().unwrap()).unwrap();
    fs::write(&unit, "[Service]\nExecStart=/bin/true\n").unwrap();
    assert!(manager.expect(71, &["install"]).err.contains("not written by Levelhead"));
    fs::remove_file(&unit).unwrap();

    let status = manager.json(&["install"]);
    assert_eq!((&status["enabled"], &status["file"]), (&true.into(), &"managed".into()));
    assert_eq!(manager.json(&["install"]), status, "repeating it changes nothing");
    let verified = manager.tool("systemd-analyze", &["verify", path]);
    assert!(verified.code == 0 && !verified.err.contains("levelhead-it"), "{verified:?}");

    let edited = format!("{text}Alias=mine.service\n");
    fs::write(&unit, &edited).unwrap();
    for verb in ["install", "restart", "upgrade", "rollback", "uninstall"] {
        assert!(manager.expect(71, &[verb]).err.contains("has been edited"));
    }
    assert_eq!(fs::read_to_string(&unit).unwrap(), edited);
    fs::write(&unit, text).unwrap();
    unit
}

/// Kills an upgrade while its new driver starts, repeats it, and rolls it back.
fn upgrade_and_roll_back(manager: &Manager<'_>) {
    let world = manager.world;
    manager.expect(71, &["rollback"]);
    manager.expect(65, &["upgrade", "--binary", "cluster.toml"]);
    let slow = release(world, "slow", "[ -e started ] || { touch started; exec sleep 600; }");
    let mut killed = manager.command(&["upgrade", "--binary", &slow]).spawn().unwrap();
    until_true("the new driver starts", || world.dir().join("started").exists());
    send(&killed, Signal::KILL);
    ended(&mut killed);
    assert!(manager.expect(73, &["status"]).out.contains("next: levelhead systemd upgrade"));
    let status = manager.json(&["upgrade", "--binary", &slow]);
    let binary = status["binary"].as_str().unwrap();
    assert_eq!(fs::read(binary).unwrap(), fs::read(&slow).unwrap());
    world.expect(0, &["journal", "verify", status["backup"].as_str().unwrap()]);

    assert!(manager.json(&["rollback"])["previous_version"].is_null());
    assert_eq!(fs::metadata(binary).unwrap().len(), fs::metadata(PROGRAM).unwrap().len());
    assert!(world.events().iter().all(|event| event["kind"] != "restored"));
}

/// Upgrades to a version that migrates the journal and then fails.
fn fail_to_upgrade(manager: &Manager<'_>) {
    let migrate = "python3 -c 'import sqlite3, sys; \
                   sqlite3.connect(sys.argv[1]).execute(\"pragma user_version = 999\")' \
                   \"$4/journal.db\"; exit 1";
    let broken = release(manager.world, "broken", migrate);
    let failed = manager.expect(72, &["upgrade", "--binary", &broken]);
    assert!(failed.err.contains("moved the newer journal"), "{failed:?}");
    assert!(manager.json(&["status"])["unfinished"].is_null());
    assert!(manager.world.events().iter().any(|event| event["kind"] == "restored"));
}
