//! The driver under a service manager: notifications, the control socket and the systemd unit.

use std::{
    fs,
    os::unix::net::UnixDatagram,
    process::{Command, Stdio},
    time::Duration,
};

use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{World, code, ended, group, kill, send, servers, until, until_true};

/// All notifications received so far, in order.
fn notifications(socket: &UnixDatagram) -> Vec<String> {
    let mut all = Vec::new();
    let mut buffer = [0; 4_096];
    while let Ok(length) = socket.recv(&mut buffer) {
        all.push(String::from_utf8_lossy(&buffer[..length]).into_owned());
    }
    all
}

/// The driver sends readiness after its first inspection, then watchdog pings and status text, and
/// announces its shutdown.
#[test]
fn service_manager_is_notified_of_the_driver_state() {
    let world = World::new(&servers("web", 1));
    let path = world.dir().join("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    socket.set_read_timeout(Some(Duration::from_millis(20))).unwrap();
    let output = || Stdio::from(fs::File::create(world.dir().join("service.log")).unwrap());
    let mut driver = world
        .command(&["driver", "FILE"])
        .env("NOTIFY_SOCKET", &path)
        .env("WATCHDOG_USEC", "400000")
        .stdout(output())
        .stderr(output())
        .spawn()
        .unwrap();
    let mut all: Vec<String> = Vec::new();
    until_true("it is ready, alive and converged", || {
        all.extend(notifications(&socket));
        let has = |text: &str| all.iter().any(|message| message.contains(text));
        has("READY=1") && has("WATCHDOG=1") && has("STATUS=converged: 1 of 1 ready")
    });
    let at = |text: &str| all.iter().position(|message| message.contains(text)).unwrap();
    assert!(at("READY=1") < at("STATUS=converged"), "{all:?}");
    assert!(all[at("READY=1")].contains(&format!("MAINPID={}", driver.id())));
    send(&driver, Signal::TERM);
    assert_eq!(code(ended(&mut driver)), 143);
    assert!(notifications(&socket).iter().any(|message| message.starts_with("STOPPING=1")));
}

/// The driver keeps supervising the run.
#[test]
fn missing_service_manager_is_logged_once() {
    let world = World::new(&servers("web", 1));
    let log = world.dir().join("service.log");
    let mut driver = world
        .command(&["driver", "FILE"])
        .env("NOTIFY_SOCKET", world.dir().join("nobody"))
        .env("WATCHDOG_USEC", "20000")
        .stdout(Stdio::null())
        .stderr(Stdio::from(fs::File::create(&log).unwrap()))
        .spawn()
        .unwrap();
    world.until_state("converged");
    let warnings = || fs::read_to_string(&log).unwrap().matches("cannot notify").count();
    until_true("the warning is logged", || warnings() > 0);
    send(&driver, Signal::TERM);
    assert_eq!(code(ended(&mut driver)), 143);
    // All notifications were lost, but only the first loss is logged.
    assert_eq!(warnings(), 1);
}

/// The status gives the time of the next retry instead.
#[test]
fn status_is_not_success_during_backoff() {
    let world = World::new(&group("web", 1, r#"["false"]"#));
    let path = world.dir().join("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    socket.set_read_timeout(Some(Duration::from_millis(20))).unwrap();
    let mut driver = world
        .command(&["driver", "FILE"])
        .env("NOTIFY_SOCKET", &path)
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut all = Vec::new();
    until_true("the next retry or the hold is reported", || {
        all.extend(notifications(&socket));
        all.iter().any(|message| message.contains("next try in") || message.contains("1 held"))
    });
    assert!(all.iter().all(|message| !message.contains("converged: 1")), "{all:?}");
    // Nothing has failed yet, and the deadline of a running step is not a retry.
    let first = all.iter().find(|message| message.contains("STATUS=")).unwrap();
    assert!(!first.contains("next try"), "{first}");
    send(&driver, Signal::TERM);
    assert_eq!(code(ended(&mut driver)), 143);
}

/// The parent of a process.
fn parent(pid: i32) -> i32 {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    status.lines().find_map(|line| line.strip_prefix("PPid:")).unwrap().trim().parse().unwrap()
}

#[test]
fn driver_of_a_unit_starts_nodes_through_its_own_shim_and_still_replaces_an_earlier_one() {
    let mut world = World::new("");
    let go = world.dir().join("go");
    let script =
        format!("until test -e {}; do sleep 0.1; done; seq 100000; exec sleep 600", go.display());
    let script = format!("echo $$$$ > {}/$LEVELHEAD_SLOT; {script}", world.dir().display());
    world.write(&group("web", 1, &format!("['sh', '-c', '{script}']")));
    world.expect(0, &["up", "--yes"]);
    let unit = ["env", "INVOCATION_ID=0123456789abcdef0123456789abcdef", "setpriv", "--nnp"];
    world.run_under(unit.map(str::to_owned).to_vec());
    world.drive();
    world.run_under(Vec::new());
    world.until_state("converged");
    world.expect(0, &["scale", "web=2", "--yes"]);
    let [old, new] = ["web-0", "web-1"].map(|slot| {
        let pid = || fs::read_to_string(world.dir().join(slot)).ok()?.trim().parse::<i32>().ok();
        until("the node has started", pid)
    });
    let status = fs::read_to_string(format!("/proc/{new}/status")).unwrap();
    assert!(status.contains("NoNewPrivs:\t1"), "{status}");
    assert_ne!(parent(old), parent(new));

    // A node writes more than a pipe holds, so it finishes only if a shim reads its output.
    kill(parent(old));
    fs::write(go, "").unwrap();
    for slot in ["web-0", "web-1"] {
        until_true("all output is logged", || world.run(&["logs", slot]).out.contains("100000"));
    }
}

#[test]
fn deleted_control_socket_is_recreated() {
    let mut world = World::new(&servers("web", 1));
    world.drive();
    world.until_state("converged");
    let socket = world.state().join("control.sock");
    fs::remove_file(&socket).unwrap();
    until_true("the socket is there again", || socket.exists());
    assert_eq!(world.until_state("converged")["ready"], 1);
    assert_eq!(world.end_driver(Signal::TERM), 143);
    assert!(!socket.exists(), "a driver that ends takes its socket with it");
}

/// Runs are listed with or without a driver, and an unreadable one does not hide the others.
#[test]
fn all_runs_in_the_default_directory_are_listed() {
    let home = tempfile::tempdir().unwrap();
    let place = home.path().join("levelhead");
    let state = |name: &str| {
        fs::create_dir_all(&place).unwrap();
        place.join(name)
    };
    let mut first = World::at(tempfile::tempdir().unwrap(), state("first"), &servers("web", 1));
    let second = World::at(tempfile::tempdir().unwrap(), state("second"), &servers("web", 1));
    fs::create_dir(place.join("third")).unwrap();
    fs::write(place.join("third/journal.db"), b"no database at all").unwrap();
    first.drive();
    first.until_state("converged");
    second.expect(0, &["up", "--yes", "FILE"]);
    let all = |words: &[&str]| {
        let program = env!("CARGO_BIN_EXE_levelhead");
        let output = Command::new(program).args(words).env("XDG_STATE_HOME", home.path()).output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    };
    let found = until("the first run is driven", || {
        let found: Value = serde_json::from_str(&all(&["status", "--all", "--json"])).unwrap();
        (found["runs"][0]["state"] == "converged").then_some(found)
    });
    let states: Vec<&str> = found["runs"]
        .as_array()
        .unwrap()
        .iter()
        .map(|run| run["state"].as_str().unwrap())
        .collect();
    assert_eq!(&states[..2], ["converged", "unattended"]);
    assert_eq!(states[2], "damaged");
    assert!(found["runs"][2]["problem"].as_str().unwrap().contains("journal.db"), "{found}");
    assert!(found["runs"][0]["driver"].is_u64() && found["runs"][1]["driver"].is_null());
    assert_eq!(all(&["status", "--all"]).lines().count(), 4);
}

/// A driver stopped by SIGSTOP cannot respond, so its state is detected without a request.
#[test]
fn stopped_driver_is_listed_as_stopped() {
    let home = tempfile::tempdir().unwrap();
    let state = home.path().join("levelhead/only");
    fs::create_dir_all(home.path().join("levelhead")).unwrap();
    let mut world = World::at(tempfile::tempdir().unwrap(), state, &servers("web", 1));
    let pid = world.drive();
    world.until_state("converged");
    let listed = || -> Value {
        let program = env!("CARGO_BIN_EXE_levelhead");
        let words = ["status", "--all", "--json"];
        let output = Command::new(program).args(words).env("XDG_STATE_HOME", home.path()).output();
        let all: Value = serde_json::from_slice(&output.unwrap().stdout).unwrap();
        all["runs"][0].clone()
    };
    let process = rustix::process::Pid::from_raw(i32::try_from(pid).unwrap()).unwrap();
    rustix::process::kill_process(process, Signal::STOP).unwrap();
    let line = until("it is stopped", || Some(listed()).filter(|line| line["state"] == "stopped"));
    assert_eq!((line["driver"].as_u64(), line["ready"].as_u64()), (Some(pid.into()), Some(1)));
    // Commands report the stopped driver and how to continue it. Shell completion must not wait.
    for words in
        [&["status", "FILE"][..], &["explain", "web-0", "--file", "FILE"], &["down", "FILE"]]
    {
        let refused = world.expect(69, words);
        assert!(refused.err.contains(&format!("process {pid}, is stopped")), "{refused:?}");
        assert!(refused.err.contains(&format!("`kill -CONT {pid}`")), "{refused:?}");
    }
    let names = world.expect(0, &["names", "nodes", "--file", "FILE"]);
    assert_eq!(names.out, "web-0\n");
    rustix::process::kill_process(process, Signal::CONT).unwrap();
    until("it is listed as converged again", || {
        Some(()).filter(|()| listed()["state"] == "converged")
    });
    assert_eq!(world.end_driver(Signal::TERM), 143);
}

/// Checked with systemd where it is available.
#[test]
fn documented_unit_is_valid() {
    let unit = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/levelhead@.service");
    let text = fs::read_to_string(unit).unwrap();
    for line in [
        "Type=notify",
        "WatchdogSec=",
        "KillMode=process",
        "Restart=on-failure",
        "OOMPolicy=continue",
        "StartLimitIntervalSec=0",
    ] {
        assert!(text.contains(line), "{line}");
    }
    for inherited in ["\nUMask=", "\nNoNewPrivileges="] {
        assert!(!text.contains(inherited), "nodes would inherit {inherited}");
    }
    // systemd checks that the unit's program exists, so point it at the test binary.
    let dir = tempfile::tempdir().unwrap();
    let named = text.replace("/usr/local/bin/levelhead", env!("CARGO_BIN_EXE_levelhead"));
    let copy = dir.path().join("levelhead@it.service");
    fs::write(&copy, named).unwrap();
    let Ok(output) = Command::new("systemd-analyze").arg("verify").arg(&copy).output() else {
        return crate::skip::missing("systemd-analyze");
    };
    let warnings = String::from_utf8_lossy(&output.stderr);
    let about_it: Vec<&str> = warnings.lines().filter(|line| line.contains("levelhead@")).collect();
    assert!(output.status.success() && about_it.is_empty(), "{warnings}");
}
