//! Agents as real processes: joining, exit reporting, and surviving the driver.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::support::world::{World, code, ended, kill, node, until, until_true};

const JOIN: &str = "[group.web.join]\nmode = \"agent\"\n";
const LONG_RUNNING: &str = r#"["sleep", "86395"]"#;

/// A group of `count` nodes that run `command` under an agent, with extra `policy` lines.
pub(crate) fn web(count: u32, command: &str, policy: &str) -> String {
    format!(
        "[group.web]\ncount = {count}\n{JOIN}\
         [group.web.boot]\ncommand = {command}\nsettle = \"50ms\"\nstop_grace = \"2s\"\n\
         [group.web.policy]\nstable = \"30m\"\n{policy}"
    )
}

/// The pids of a slot's agent and workload.
fn pair(world: &World, slot: &str) -> Option<(i32, i32)> {
    let mut pids = world.alive().remove(slot)?;
    // Oldest first: process ids wrap around, so a probe can have a lower one than the workload.
    pids.sort_by_cached_key(|pid| {
        let line = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        let start = line.rsplit(") ").next().and_then(|rest| rest.split(' ').nth(19));
        start.and_then(|ticks| ticks.parse().ok()).unwrap_or(u64::MAX)
    });
    let is_agent = |pid: &i32| {
        let line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        line.split(|byte| *byte == 0).nth(1) == Some(b"agent")
    };
    let agent = pids.iter().copied().find(is_agent)?;
    Some((agent, pids.into_iter().find(|pid| *pid != agent)?))
}

pub(crate) fn pairs(world: &World, slots: &[&str]) -> BTreeMap<String, (i32, i32)> {
    let pair = |slot: &&str| {
        let what = format!("{slot} has its agent and its workload");
        ((*slot).to_owned(), until(&what, || pair(world, slot)))
    };
    slots.iter().map(pair).collect()
}

fn environ(pid: i32) -> BTreeMap<String, String> {
    let bytes = fs::read(format!("/proc/{pid}/environ")).unwrap();
    let text = String::from_utf8(bytes).unwrap();
    let pairs = text.split('\0').filter_map(|pair| pair.split_once('='));
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

pub(crate) fn explained(world: &World, slot: &str) -> String {
    let reported = world.expect(0, &["explain", slot, "--file", "FILE"]).out;
    reported.split_whitespace().collect::<Vec<_>>().join(" ")
}

pub(crate) fn reason(world: &World, slot: &str) -> String {
    node(&world.status(), slot)["reason"].as_str().unwrap_or_default().to_owned()
}

fn files(dir: &Path) -> Vec<PathBuf> {
    let mut all = Vec::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let meta = fs::symlink_metadata(&path).unwrap();
        if meta.is_dir() {
            all.extend(files(&path));
        } else if meta.is_file() {
            all.push(path);
        }
    }
    all
}

/// Runs an agent with the environment of process `of`, overridden by `change`. Returns its exit
/// code and output.
fn impostor(world: &World, of: i32, change: &[(&str, &str)]) -> (i32, String) {
    let mark = world.dir().join("impostor");
    let logged = world.dir().join("impostor.err");
    let mut child = Command::new(env!("CARGO_BIN_EXE_levelhead"))
        .args(["agent", "--", "touch"])
        .arg(&mark)
        .env_clear()
        .envs(environ(of))
        .envs(change.iter().copied())
        .stdin(Stdio::null())
        .stderr(fs::File::create(&logged).unwrap())
        .spawn()
        .unwrap();
    let status = ended(&mut child);
    assert!(!mark.exists(), "it started its workload");
    (code(status), fs::read_to_string(logged).unwrap())
}

/// A node joins once its agent reports a running workload. The token is only in its environment.
#[test]
fn node_joins_through_its_agent() {
    let mut world = World::new(&web(2, LONG_RUNNING, ""));
    world.drive();
    world.until_state("converged");
    let all = pairs(&world, &["web-0", "web-1"]);
    let reported = explained(&world, "web-0");
    assert!(reported.contains("agent of session 1"), "{reported}");
    assert!(!reported.contains("agent lost since"), "{reported}");
    let events = world.events_of("agent", "web-1");
    assert!(events.iter().any(|event| event["text"] == "the agent joined"), "{events:?}");
    for (agent, workload) in all.values() {
        let theirs = environ(*workload);
        assert!(!theirs.keys().any(|name| name.starts_with("LEVELHEAD_AGENT_")), "{theirs:?}");
        assert_eq!(theirs["LEVELHEAD_RUN"], world.uuid());
        let token = &environ(*agent)["LEVELHEAD_AGENT_TOKEN"];
        for path in files(world.state()) {
            let bytes = fs::read(&path).unwrap();
            let found = bytes.windows(token.len()).any(|part| part == token.as_bytes());
            assert!(!found, "the token is in {}", path.display());
        }
    }
    let identity = fs::metadata(world.state().join("agents.json")).unwrap();
    assert_eq!(identity.mode() & 0o777, 0o600);
}

/// A token is valid only for the first agent that presents it. A rejected agent starts nothing.
#[test]
fn invalid_or_used_token_is_rejected() {
    let mut world = World::new(&web(2, LONG_RUNNING, ""));
    world.drive();
    world.until_state("converged");
    let all = pairs(&world, &["web-0", "web-1"]);
    let (agent, _) = all["web-0"];
    let (exit, logged) = impostor(&world, agent, &[]);
    assert!(
        exit == 71 && logged.contains("the token was used by another agent"),
        "{exit}: {logged}"
    );
    let other = environ(all["web-1"].0)["LEVELHEAD_AGENT_TOKEN"].clone();
    for wrong in ["", "00", other.as_str()] {
        let (exit, logged) = impostor(&world, agent, &[("LEVELHEAD_AGENT_TOKEN", wrong)]);
        assert!(exit == 71 && logged.contains("the token is invalid"), "{exit}: {logged}");
    }
    let (exit, logged) = impostor(&world, agent, &[("LEVELHEAD_AGENT_CERT", "00")]);
    assert!(exit == 64 && logged.contains("LEVELHEAD_AGENT_CERT"), "{exit}: {logged}");
    assert_eq!(pairs(&world, &["web-0", "web-1"]), all, "the joined agents are unaffected");
    world.until_state("converged");
}

/// The workload is unaffected, and the next driver recognises the agent.
#[test]
fn agent_and_workload_survive_the_driver() {
    let mut world = World::new(&web(2, LONG_RUNNING, ""));
    world.drive();
    world.until_state("converged");
    let before = pairs(&world, &["web-0", "web-1"]);
    for _ in 0..2 {
        world.end_driver(Signal::KILL);
        world.drive();
    }
    world.until_state("converged");
    let joined = |pid: i32| {
        let log = world.leases().into_iter().map(|lease| {
            let place = world.state().join("providers/process").join(lease).join("stderr.log");
            fs::read_to_string(place).unwrap_or_default()
        });
        log.filter(|text| text.matches("joined the driver").count() >= 2).count() >= 2 && pid > 0
    };
    until_true("both joined the new driver", || joined(before["web-0"].0));
    assert_eq!(pairs(&world, &["web-0", "web-1"]), before);
    let (agent, _) = before["web-0"];
    let (exit, logged) = impostor(&world, agent, &[]);
    assert!(exit == 71 && logged.contains("used by another agent"), "{exit}: {logged}");
}

#[test]
fn exit_code_or_signal_is_reported() {
    let restart = "[group.web.policy.restart]\nattempts = 1\n";
    for (command, logged) in [
        (r#"["sh", "-c", "echo last words >&2; sleep 0.3; exit 7"]"#, "7"),
        (r#"["sh", "-c", "echo last words >&2; sleep 0.3; kill -SEGV $$$$"]"#, "signal 11"),
        (r#"["no-such-program-at-all"]"#, "was not found in PATH"),
    ] {
        let mut world = World::new(&web(1, command, restart));
        world.drive();
        until_true("it failed", || !node(&world.status(), "web-0")["hold"].is_null());
        // The reason is the teardown until the node is destroyed.
        until_true(&format!("the reason has {logged}"), || {
            reason(&world, "web-0").contains(logged)
        });
        let why = reason(&world, "web-0");
        assert!(why.contains("last words") || logged.contains("PATH"), "{why}");
    }
}

/// The agent keeps the exit status until a driver has recorded it, so the job does not run twice.
#[test]
fn job_result_is_kept_until_a_driver_returns() {
    let mut world = World::new("");
    let go = world.dir().join("go");
    let runs = world.dir().join("runs");
    let command = format!(
        r#"["sh", "-c", "echo x >> {}; while [ ! -e {} ]; do sleep 0.05; done"]"#,
        runs.display(),
        go.display()
    );
    let job = web(1, &command, "").replacen("count = 1\n", "count = 1\nkind = \"job\"\n", 1);
    world.write(&job);
    world.drive();
    until_true("the job runs", || reason(&world, "web-0").contains("job is still running"));
    let (agent, workload) = pairs(&world, &["web-0"])["web-0"];
    world.end_driver(Signal::KILL);
    fs::write(go, "").unwrap();
    until_true("the job ended", || !Path::new(&format!("/proc/{workload}/environ")).exists());
    assert!(Path::new(&format!("/proc/{agent}")).exists(), "its agent waits");
    world.drive();
    world.until_state("converged");
    assert!(reason(&world, "web-0").contains("completed"), "{}", reason(&world, "web-0"));
    until_true("its agent is gone", || world.alive().is_empty());
    assert_eq!(fs::read_to_string(runs).unwrap(), "x\n");
}

/// A workload that ignores the stop signal is killed after the grace period.
#[test]
fn stop_is_forwarded_with_its_grace_period() {
    let mut world = World::new("");
    let trapped = world.dir().join("trapped");
    let command = format!(
        r#"["sh", "-c", "trap 'echo told > {0}; exit 0' TERM; : > {0}; while true; do sleep 0.05; done"]"#,
        trapped.display()
    );
    world.write(&web(1, &command, ""));
    world.drive();
    world.until_state("converged");
    until_true("it traps SIGTERM", || trapped.exists());
    world.expect(0, &["scale", "web=0", "--yes", "--file", "FILE"]);
    assert_eq!(fs::read_to_string(&trapped).unwrap(), "told\n");
    until_true("nothing is left", || world.alive().is_empty());
    world.write(&web(2, r#"["sh", "-c", "trap '' TERM; while true; do sleep 0.05; done"]"#, ""));
    until_true("the file is applied", || world.status()["want"] == 2);
    world.until_state("converged");
    world.expect(0, &["scale", "web=0", "--yes", "--file", "FILE"]);
    until_true("nothing is left", || world.alive().is_empty());
}

#[test]
fn orphaned_children_are_reaped() {
    let leaves =
        r#"["sh", "-c", "(sh -c 'sleep 0.1 & sleep 0.1 & sleep 0.1 &'); exec sleep 86394"]"#;
    let mut world = World::new(&web(1, leaves, ""));
    world.drive();
    world.until_state("converged");
    let (agent, workload) = pairs(&world, &["web-0"])["web-0"];
    until_true("only the workload is below the agent", || children(agent) == [workload]);
}

/// The children of a process, zombies included.
fn children(of: i32) -> Vec<i32> {
    let text = fs::read_to_string(format!("/proc/{of}/task/{of}/children")).unwrap();
    text.split_whitespace().map(|pid| pid.parse().unwrap()).collect()
}

/// The old workload must not keep running beside the new attempt.
#[test]
fn killed_agent_is_replaced_with_its_workload() {
    let mut world = World::new(&web(1, LONG_RUNNING, ""));
    world.drive();
    world.until_state("converged");
    let before = pairs(&world, &["web-0"])["web-0"];
    kill(before.0);
    until_true("another attempt serves", || {
        let view: Value = world.status();
        node(&view, "web-0")["attempt"] == 2 && view["state"] == "converged"
    });
    let after = pairs(&world, &["web-0"])["web-0"];
    assert!(after.0 != before.0 && after.1 != before.1);
    assert_eq!(world.alive()["web-0"].len(), 2, "nothing of the first is left");
}

/// While the agent is lost, the node is suspect and the driver runs the probe itself.
#[test]
fn agent_runs_probes() {
    let mut world = World::new("");
    let mark = world.dir().join("well");
    let probe = format!(
        "[group.web.policy.probes]\nreadiness = {{ exec = [\"test\", \"-e\", \"{}.{{slot}}\"], interval = \"100ms\", failures = 1 }}\n",
        mark.display()
    );
    world.write(&web(1, LONG_RUNNING, &probe));
    world.drive();
    let waits = "its readiness probe fails: the command exited with 1";
    until_true("its readiness probe fails", || reason(&world, "web-0").contains(waits));
    fs::write(format!("{}.web-0", mark.display()), "").unwrap();
    world.until_state("converged");
    let (agent, workload) = pairs(&world, &["web-0"])["web-0"];
    let tell = |signal| kill_process(Pid::from_raw(agent).unwrap(), signal).unwrap();
    tell(Signal::STOP);
    until_true("its agent is lost", || explained(&world, "web-0").contains("agent lost since"));
    let json = world.expect(0, &["explain", "web-0", "--file", "FILE", "--json"]).out;
    assert!(json.contains(r#""agent not heard since""#), "JSON keeps the released name: {json}");
    assert!(reason(&world, "web-0").starts_with("suspect"));
    assert_eq!(node(&world.status(), "web-0")["ready"], true, "silence is not failure");
    fs::remove_file(format!("{}.web-0", mark.display())).unwrap();
    until_true("the driver runs the probe", || reason(&world, "web-0").contains(waits));
    tell(Signal::CONT);
    until_true("it is back", || !explained(&world, "web-0").contains("agent lost since"));
    assert_eq!(pairs(&world, &["web-0"])["web-0"], (agent, workload));
}

/// The provider program receives the token along with the secrets.
#[test]
fn exec_provider_node_joins_through_its_agent() {
    if Command::new("python3").arg("--version").output().is_err() {
        crate::skip::missing("python3");
        return;
    }
    let mut world = World::new("");
    fs::write(world.dir().join("machines.py"), include_str!("../../support/machines.py")).unwrap();
    let provider = format!(
        "[provider.own]\nkind = \"exec\"\nprogram = [\"python3\", \"machines.py\", \"machines\"]\n\
         secrets = true\nagent = \"{}\"\nlisting_period_ms = 200\n",
        env!("CARGO_BIN_EXE_levelhead")
    );
    let nodes = web(1, LONG_RUNNING, "").replacen("count", "provider = \"own\"\ncount", 1);
    world.write(&(provider + &nodes));
    world.drive();
    world.until_state("converged");
    pairs(&world, &["web-0"]);
    assert!(explained(&world, "web-0").contains("agent of session 1"));
    let request = fs::read_to_string(world.dir().join("machines/start.json")).unwrap();
    let request: Value = serde_json::from_str(&request).unwrap();
    assert!(request["secrets"]["LEVELHEAD_AGENT_TOKEN"].is_string(), "{request}");
    assert!(request["spec"]["boot"]["env"]["LEVELHEAD_AGENT_TOKEN"].is_null(), "{request}");
    world.expect(0, &["down", "FILE", "--yes"]);
    until_true("nothing is left", || world.alive().is_empty());
}
