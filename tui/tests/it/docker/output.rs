//! The output and the exit status of a container outlive it and the driver.

use super::support::fleet::{Fleet, group, provider, sleepers};
use crate::support::world::{node, until_true};

const UP: [&str; 3] = ["up", "FILE", "--yes"];
const PREVIOUS: [&str; 5] = ["logs", "web-0", "--previous", "--lines", "100000"];

fn file(options: &str, script: &str, more: &str) -> String {
    let web = group("web", 1, &format!("[\"sh\", \"-c\", '{script}']"), more);
    provider(&format!("networks = [\"none\"]\n{options}")) + &web
}

#[test]
fn output_of_the_last_three_attempts_outlives_their_containers() {
    let script =
        "echo attempt $LEVELHEAD_ORDINAL >&2; [ $LEVELHEAD_ORDINAL = 5 ] && exec sleep 3600";
    let file =
        file("", script, "") + "restart = { initial = \"10ms\", cap = \"10ms\", attempts = 9 }\n";
    let Some(mut fleet) = Fleet::new(&file) else { return };
    fleet.world.drive();
    until_true("attempt 5 runs", || fleet.world.run(&["logs", "web-0"]).out == "attempt 5\n");
    assert_eq!(fleet.world.expect(0, &PREVIOUS).out, "attempt 2\nattempt 3\nattempt 4\n");
    let with_times = |more: &[&str]| fleet.world.expect(0, &[&["logs", "-t"], more].concat()).out;
    let (old, new) = (with_times(&["--previous"]), with_times(&[]));
    let times: Vec<_> =
        old.lines().chain(new.lines()).map(|it| it.split(' ').nth(2).unwrap()).collect();
    assert!(times.len() == 4 && times.is_sorted_by(|a, b| a < b), "{old}{new}");
    assert_eq!(with_times(&["--previous", "--since", times[2]]).lines().count(), 1);
    assert_eq!(with_times(&["--since", times[3]]), new);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    until_true("the output goes with its slot", || fleet.world.run(&PREVIOUS).code == 65);
}

#[test]
fn size_limit_holds_without_a_driver_and_after_removal() {
    let script = "until [ -e /tmp/go ]; do sleep 0.1; done; seq 20000; echo the end; sleep 3600";
    let file = file("log_max_bytes = 8192", script, "");
    let Some(fleet) = Fleet::new(&file) else { return };
    fleet.world.expect(0, &UP);
    fleet.run_in(&fleet.node("web-0").id, &["touch", "/tmp/go"]);
    let logs = || fleet.world.run(&["logs", "web-0", "--lines", "100000"]).out;
    until_true("it has written everything", || logs().ends_with("the end\n"));
    assert!(logs().len() <= 8192);
    fleet.world.write(&file.replace("3600", "3601"));
    fleet.world.expect(0, &UP);
    let kept = fleet.world.expect(0, &PREVIOUS).out;
    assert!(kept.ends_with("20000\nthe end\n") && kept.len() <= 8192, "{kept}");
}

#[test]
fn log_is_limited_by_default() {
    let Some(fleet) = Fleet::new(&sleepers(1)) else { return };
    fleet.world.expect(0, &UP);
    let container = fleet.ask(fleet.docker.inspect_container(&fleet.node("web-0").id, None));
    let log = container.unwrap().host_config.unwrap().log_config.unwrap();
    if log.typ.as_deref() == Some("json-file") {
        assert_eq!(log.config.unwrap()["max-size"], "10485760");
    }
}

#[test]
fn job_that_ends_without_a_driver_is_completed() {
    let file = file("", "until [ -e /tmp/go ]; do sleep 0.1; done", "kind = \"job\"");
    let Some(mut fleet) = Fleet::new(&file) else { return };
    fleet.world.drive();
    until_true("it runs", || fleet.nodes().values().flatten().any(|container| container.runs));
    fleet.world.end_driver(rustix::process::Signal::KILL);
    let id = fleet.node("web-0").id;
    fleet.run_in(&id, &["touch", "/tmp/go"]);
    until_true("it has ended", || !fleet.node("web-0").runs);
    fleet.world.expect(0, &UP);
    assert_eq!(node(&fleet.world.status(), "web-0")["completed"], true);
    assert_eq!(fleet.node("web-0").id, id);
}

#[test]
fn worker_that_docker_stops_without_a_driver_is_not_completed() {
    let script = "quit() { exit 0; }; trap quit TERM; touch /tmp/set; until [ -e /tmp/go ]; do sleep 0.1; done";
    let file = file("", script, "") + "restart.when = \"failure\"\n";
    let Some(fleet) = Fleet::new(&file) else { return };
    fleet.world.expect(0, &UP);
    let id = fleet.node("web-0").id;
    fleet.run_in(&id, &["sh", "-c", "until [ -e /tmp/set ]; do sleep 0.1; done"]);
    assert!(std::process::Command::new("docker").args(["stop", &id]).status().unwrap().success());
    fleet.world.expect(0, &UP);
    assert!(fleet.node("web-0").runs);
}
