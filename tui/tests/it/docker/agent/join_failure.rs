//! When a container never joins, the failure reason quotes its last output, truncated and redacted.

use std::{fs, os::unix::fs::PermissionsExt as _, path::PathBuf};

use super::lifecycle::JOIN;
use crate::{
    docker::support::{
        fleet::{Fleet, group, provider},
        tls_proxy::TlsProxy,
    },
    support::world::until,
};

/// The host libraries that the test binary needs.
const LIBRARIES: &str =
    "binds = [\"/lib64:/lib64:ro\", \"/lib/x86_64-linux-gnu:/lib/x86_64-linux-gnu:ro\"]";
/// One attempt with a short join timeout. The last output is read halfway through it.
const BRIEF: &str = "restart = { attempts = 1 }\ntimeouts = { bootstrap = \"10s\" }\n";

/// A node that runs `command` under an agent which connects to `address`. `options` configure the
/// provider.
fn joining(options: &str, address: &str, command: &str) -> String {
    let provider = provider(options).replace("init = true\n", "");
    let agent = format!("[agent]\nlisten = \"127.0.0.1:0\"\n{address}\n");
    agent + &provider + &group("web", 1, command, JOIN) + BRIEF
}

/// Waits until the slot is held, and returns the hold's text.
fn held(fleet: &mut Fleet) -> String {
    fleet.world.drive();
    until("the slot is held", || {
        let view = fleet.world.status();
        let held = view["holds"].as_array()?.first()?.clone();
        (held["code"] == "restart.crash-loop").then(|| held["text"].as_str().unwrap().to_owned())
    })
}

fn ends(fleet: &Fleet) {
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

#[test]
fn unreachable_driver_error_is_quoted() {
    let options = format!("networks = [\"none\"]\n{LIBRARIES}");
    let file = joining(&options, "address = \"127.0.0.1:1\"", r#"["sleep", "3600"]"#);
    let Some(mut fleet) = Fleet::new(&file) else { return };
    let why = held(&mut fleet);
    assert!(why.contains("it did not join in time; last output: "), "{why}");
    assert!(why.contains("cannot reach the driver: Connection refused"), "{why}");
    assert!(why.len() <= 1_100, "it is bounded: {why}");
    let reported = fleet.world.expect(0, &["explain", "web-0", "--file", "FILE"]).out;
    assert!(reported.contains("cannot reach the driver"), "{reported}");
    ends(&fleet);
}

/// The agent rejects a server that presents a different certificate.
#[test]
fn wrong_certificate_error_is_quoted() {
    let proxy = TlsProxy::open(PathBuf::from("/nowhere"));
    let address = format!("address = \"127.0.0.1:{}\"", proxy.address.port());
    let options = format!("networks = [\"host\"]\n{LIBRARIES}");
    let file = joining(&options, &address, r#"["sleep", "3600"]"#);
    let Some(mut fleet) = Fleet::new(&file) else { return };
    let why = held(&mut fleet);
    assert!(why.contains("it did not join in time; last output: "), "{why}");
    assert!(why.contains("certificate"), "{why}");
    ends(&fleet);
}

/// Covers an agent that is not executable, a missing agent and a missing command.
#[test]
fn exec_errors_are_quoted() {
    let dir = tempfile::tempdir().unwrap();
    let source = dir.path().join("agent");
    fs::write(&source, "this is no program").unwrap();
    fs::set_permissions(&source, fs::Permissions::from_mode(0o755)).unwrap();
    let no_program = format!("networks = [\"host\"]\nagent_source = \"{}\"", source.display());
    let not_there = "networks = [\"host\"]\nagent_path = \"/nowhere\"".to_owned();
    let in_reach = format!("networks = [\"host\"]\n{LIBRARIES}");
    let rows = [
        (no_program, r#"["sleep", "3600"]"#, "exec format error"),
        (not_there, r#"["sleep", "3600"]"#, "no such file or directory"),
        (in_reach, r#"["/nowhere/at-all"]"#, "cannot start /nowhere/at-all: No such file"),
    ];
    for (options, command, quoted) in rows {
        let Some(mut fleet) = Fleet::new(&joining(&options, "", command)) else { return };
        let why = held(&mut fleet);
        assert!(why.contains(quoted), "{quoted}: {why}");
        ends(&fleet);
    }
}

/// The workload never passes its startup probe.
#[test]
fn startup_failure_is_quoted_without_secrets() {
    let canary = "canary-e07d42";
    let says = r#"["sh", "-c", "echo waits for the store with key $API_KEY; exec sleep 3600"]"#;
    let web = group("web", 1, says, "join = { mode = \"probe\" }")
        .replace("settle", "secret_env = { API_KEY = \"file:key\" }\nsettle");
    let file = provider("networks = [\"none\"]")
        + &web
        + BRIEF
        + "[group.web.policy.probes]\n\
           startup = { exec = [\"false\"], interval = \"500ms\", failures = 100 }\n";
    let Some(mut fleet) = Fleet::new(&file) else { return };
    let key = fleet.world.dir().join("key");
    fs::write(&key, canary).unwrap();
    fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).unwrap();
    let why = held(&mut fleet);
    assert!(why.contains("it did not join in time; last output: waits for the store"), "{why}");
    assert!(why.contains("[redacted]") && !why.contains(canary), "{why}");
    ends(&fleet);
}
