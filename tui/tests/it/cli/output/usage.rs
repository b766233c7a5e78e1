//! `top` and the usage metrics, with a driver, through `--attach` and without a driver.

use std::fs;

use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{World, ended, group, kill, node, send, until, until_true};

/// The node's main process only sleeps. A detached grandchild without its environment holds 32 MB
/// and keeps computing.
const HIDDEN_WORK: &str = r#"(setsid env -i nice sh -c '
    big=$(head -c 32000000 /dev/zero | tr "\0" x)
    while :; do i=0; while [ $i -lt 9999 ]; do i=$((i + 1)); done; sleep 0.1; done' &)
exec sleep 3600
"#;

/// Waits until `slot` uses CPU and 30 MB of memory, and `idle-0` neither. Returns the report.
pub(crate) fn until_busy(world: &World, slot: &str, flags: &[&str]) -> Value {
    until("the work is measured", || {
        let usage = world.json(&[&["top"], flags].concat());
        let (busy, idle) = (node(&usage, slot), node(&usage, "idle-0"));
        let is_busy =
            busy["cpu_percent"].as_f64()? > 0.0 && busy["memory_bytes"].as_u64()? > 30_000_000;
        let is_small = (1..15_000_000).contains(&idle["memory_bytes"].as_u64()?);
        (is_busy && is_small && idle["cpu_percent"].as_f64()? < 1.0).then_some(usage)
    })
}

#[test]
fn top_covers_whole_process_trees_and_counts_restarts() {
    let body = group("busy", 1, r#"["sh", "work.sh"]"#) + &group("idle", 2, r#"["sleep", "3600"]"#);
    let mut world = World::new("");
    let script = world.dir().join("work.sh");
    fs::write(&script, HIDDEN_WORK).unwrap();
    world.write(&body.replace("work.sh", script.to_str().unwrap()));
    assert_eq!(world.expect(0, &["top"]).out, "there are no nodes\n");
    world.expect(0, &["up", "FILE", "--yes"]);
    let usage = until_busy(&world, "busy-0", &[]);
    let memory = |slot| node(&usage, slot)["memory_bytes"].as_u64().unwrap();
    assert_eq!(usage["groups"][1]["memory_bytes"], memory("idle-0") + memory("idle-1"));

    // Without a driver the journal still has the node, but it is not reported as running.
    let pids = world.alive();
    kill(pids["idle-1"].iter().copied().next().unwrap());
    until_true("it is gone", || node(&world.json(&["top"]), "idle-1")["uptime_ms"].is_null());

    world.drive();
    let socket = world.state().join("control.sock").display().to_string();
    until_busy(&world, "busy-0", &["--attach", &socket]);
    world.expect(0, &["stop", "busy", "--yes"]);
    world.until_state("converged");
    world.expect(0, &["restart", "idle-0", "--yes"]);
    let table = world.expect(0, &["top", "idle", "busy-0", "--sort", "restarts"]).out;
    let rows: Vec<Vec<_>> = table.lines().map(|row| row.split_whitespace().collect()).collect();
    let rows =
        rows.iter().filter(|row| !row.is_empty()).map(|row| [row[0], row[1], row[4]].join(" "));
    let expected = "GROUP RUNNING RESTARTS, idle 2/2 1, NODE RUNNING RESTARTS, idle-1 yes 1, \
                    busy-0 no 0, idle-0 yes 0";
    assert_eq!(rows.collect::<Vec<_>>().join(", "), expected, "{table}");
    assert!(world.expect(65, &["top", "idel", "FILE"]).err.contains("groups: busy, idle"));
    world.expect(64, &["top", "--interval", "1ms"]);

    let mut top = world.spawn("top", &["top", "--json", "--interval", "1s"]);
    let printed = || fs::read_to_string(world.dir().join("top.out")).unwrap();
    until_true("it has refreshed", || printed().lines().count() > 1);
    send(&top, Signal::INT);
    assert_eq!(ended(&mut top).code(), Some(130));
}

#[test]
fn restarts_count_failures_and_outlast_updates_and_drivers() {
    let file = |version: u32, surge: u32| {
        format!(
            "[group.web]\ncount = 1\nboot.command = ['sleep', '360{version}']\nboot.settle = '50ms'\n\
             policy.stable = '100ms'\npolicy.update = {{ max_surge = {surge}, observation = '0s' }}\n"
        )
    };
    let world = World::new(&file(1, 0));
    let restarts = || node(&world.json(&["top", "--once"]), "web-0")["restarts"].clone();
    world.expect(0, &["up", "--yes"]);
    world.write(&file(2, 0));
    world.expect(0, &["up", "--yes"]);
    assert_eq!(restarts(), 0);

    kill(world.pids()["web-0"]);
    until_true("the node is dead", || world.status()["ready"] == 0);
    for (version, surge) in [(2, 0), (3, 0), (4, 1)] {
        world.write(&file(version, surge));
        world.expect(0, &["up", "--yes"]);
        assert_eq!(restarts(), 1, "version {version}");
    }
}
