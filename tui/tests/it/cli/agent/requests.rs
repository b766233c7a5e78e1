//! Probes and log requests that agents serve while their workloads run.

use std::{fs, process::Command};

use rustix::process::{Pid, Signal, kill_process};

use super::lifecycle::{explained, pairs, reason, web};
use crate::support::world::{World, code, ended, node, send, until, until_true};

/// Declares an exec provider whose nodes run the agent. Returns `None` if the test is skipped.
fn exec_provider(world: &World) -> Option<String> {
    if Command::new("python3").arg("--version").output().is_err() {
        crate::skip::missing("python3");
        return None;
    }
    fs::write(world.dir().join("machines.py"), include_str!("../../support/machines.py")).unwrap();
    Some(format!(
        "[provider.own]\nkind = \"exec\"\nprogram = [\"python3\", \"machines.py\", \"machines\"]\n\
         secrets = true\nagent = \"{}\"\nlisting_period_ms = 200\n",
        env!("CARGO_BIN_EXE_levelhead")
    ))
}

/// The agent runs HTTP and TCP probes against the node's own ports.
#[test]
fn agent_runs_network_probes() {
    let probes = "[group.web.policy.probes]\n\
         startup = { tcp = \"http\", interval = \"100ms\", failures = 100 }\n\
         readiness = { http = \"/\", interval = \"1s\", timeout = \"1s\", failures = 1 }\n";
    let serve = r#"["{levelhead}", "node", "--port", "{port}"]"#;
    let ports = web(1, serve, probes).replace("settle", "ports = [\"http\"]\nsettle");
    let mut world = World::new(&ports);
    world.drive();
    world.until_state("converged");
    let (agent, workload) = pairs(&world, &["web-0"])["web-0"];
    let signal_agent = |pid, signal| kill_process(Pid::from_raw(pid).unwrap(), signal).unwrap();
    signal_agent(workload, Signal::STOP);
    let waits = "its readiness probe fails: timed out after 1s";
    until_true("it does not serve", || reason(&world, "web-0").contains(waits));
    signal_agent(workload, Signal::CONT);
    world.until_state("converged");
    // Only the agent probes the node, until it is considered lost.
    signal_agent(agent, Signal::STOP);
    until_true("the probe cannot run", || {
        explained(&world, "web-0").contains("cannot run the probe: its agent is not responding")
    });
    assert_eq!(node(&world.status(), "web-0")["ready"], true, "unknown is not failure");
    signal_agent(agent, Signal::CONT);
    until_true("the probe runs again", || {
        !explained(&world, "web-0").contains("cannot run the probe")
    });
    assert_eq!(pairs(&world, &["web-0"])["web-0"], (agent, workload));
}

#[test]
fn agent_serves_probes_and_logs_when_the_provider_cannot() {
    let mut world = World::new("");
    let Some(provider) = exec_provider(&world) else { return };
    let well = world.dir().join("well");
    let probe = format!(
        "[group.web.policy.probes]\nreadiness = {{ exec = [\"test\", \"-e\", \"{}\"], interval = \"100ms\", failures = 1 }}\n",
        well.display()
    );
    let more = world.dir().join("more");
    let writes = format!(
        r#"["sh", "-c", "echo begun by $LEVELHEAD_SLOT; until [ -s {0} ]; do sleep 0.05; done; cat {0}; exec sleep 86393"]"#,
        more.display()
    );
    let nodes = web(1, &writes, &probe).replacen("count", "provider = \"own\"\ncount", 1);
    world.write(&(provider + &nodes));
    world.drive();
    let fails = "its readiness probe fails: the command exited with 1";
    until_true("its agent runs the probe", || reason(&world, "web-0").contains(fails));
    fs::write(&well, "").unwrap();
    world.until_state("converged");
    let shown = until("its output is available", || {
        let shown = world.run(&["logs", "web-0", "--file", "FILE"]);
        (!shown.out.is_empty()).then_some(shown)
    });
    assert_eq!((shown.code, shown.out.as_str()), (0, "begun by web-0\n"), "{shown:?}");
    assert!(shown.err.contains("agent of web-0"), "{shown:?}");
    let mut follows = world.spawn("logs", &["logs", "web-0", "--file", "FILE", "--follow"]);
    let followed = || fs::read_to_string(world.dir().join("logs.out")).unwrap_or_default();
    until_true("the existing output is shown", || followed() == "begun by web-0\n");
    fs::write(&more, "one more\nand another\n").unwrap();
    until_true("new output is shown once", || {
        followed() == "begun by web-0\none more\nand another\n"
    });
    send(&follows, Signal::INT);
    assert_eq!(code(ended(&mut follows)), 130);
    // With `logs = true` the program is asked instead, two lines at a time.
    world.stop_drivers();
    let file = fs::read_to_string(world.file()).unwrap();
    world.write_raw(&file.replace("secrets = true", "secrets = true\nlogs = true"));
    // The program's log also has the lines of the agent itself.
    let all = world.expect(0, &["logs", "--no-prefix"]).out;
    assert!(all.contains("\nbegun by web-0\none more\nand another\n"), "{all}");
    assert_eq!(world.expect(0, &["logs", "web", "--tail", "1"]).out.lines().count(), 1);
    let last = world.expect(0, &["logs", "web", "--grep", "another", "--timestamps"]).out;
    assert_eq!(last, "web-0 | 1970-01-01T00:00:00.003Z and another\n");
    world.expect(0, &["down", "FILE", "--yes"]);
    until_true("nothing is left", || world.alive().is_empty());
}

/// The agent rejects a driver with a lower fence than it has seen, and keeps its workload running.
#[test]
fn agent_rejects_a_stale_driver() {
    let mut world = World::new(&web(1, r#"["sleep", "86392"]"#, ""));
    world.drive();
    world.until_state("converged");
    world.end_driver(Signal::TERM);
    let world_dir = world.dir().to_owned();
    let place = |name: &str| world_dir.join(name);
    let copy = |from: &str, to: &str| {
        let done = Command::new("cp").arg("-a").args([place(from), place(to)]).status().unwrap();
        assert!(done.success(), "{from} cannot be copied");
    };
    let rename = |from: &str, to: &str| fs::rename(place(from), place(to)).unwrap();
    copy("state", "old");
    // Two more drivers, each with a higher fence than the last.
    for nth in 2..=3 {
        world.drive();
        until_true("its agent joins", || {
            agent_log(&world, "state").matches("joined the driver").count() == nth
        });
        world.end_driver(Signal::KILL);
    }
    let before = pairs(&world, &["web-0"]);
    rename("state", "new");
    rename("old", "state");
    world.drive();
    let older = "is stale: it is driver 2, and the newest is 3";
    until_true("it is left untouched", || agent_log(&world, "new").contains(older));
    assert_eq!(pairs(&world, &["web-0"]), before);
    world.end_driver(Signal::KILL);
    rename("state", "old");
    rename("new", "state");
    world.drive();
    until_true("the newest is joined", || {
        agent_log(&world, "state").matches("joined the driver").count() == 4
    });
    world.until_state("converged");
    assert_eq!(pairs(&world, &["web-0"]), before);
}

#[test]
fn join_timeout_quotes_the_agent_output() {
    let policy = "restart = { attempts = 1 }\ntimeouts = { bootstrap = \"10s\" }\n";
    // Nothing listens on this port.
    let address = "[agent]\naddress = \"127.0.0.1:1\"\n";
    let mut world = World::new(&(address.to_owned() + &web(1, r#"["true"]"#, policy)));
    world.drive();
    until_true("its failure is reported", || {
        let why = world.status()["holds"].to_string();
        why.contains("it did not join in time; last output: ")
            && why.contains("cannot reach the driver: Connection refused")
    });
}

/// The log of the only node's agent, in the state directory currently named `state`.
fn agent_log(world: &World, state: &str) -> String {
    let places = world.dir().join(state).join("providers/process");
    let leases = fs::read_dir(places).unwrap().map(|entry| entry.unwrap().path());
    leases.filter_map(|lease| fs::read_to_string(lease.join("stderr.log")).ok()).collect()
}
