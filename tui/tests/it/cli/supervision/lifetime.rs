//! Nodes do not depend on the driver that started them, or on its binary.

use std::fs;

use super::host::Host;
use crate::{
    cli::guides::shell,
    support::world::{World, group, node, until_true},
};

#[test]
fn job_that_succeeds_without_a_driver_is_complete() {
    let mut host = Host::new(false);
    host.declare(
        r#"[group.job]
count = 1
kind = "job"
boot.command = ["sh", "-c", "echo run >> $HOME/runs; until [ -e $HOME/go ]; do sleep 0.02; done"]
"#,
    );
    host.drive();
    let (pid, _) = host.ready("job-0", 1);
    host.kill_driver();
    fs::write(host.path("go"), "").unwrap();
    until_true("the job is over", || !super::host::is_alive(pid));
    host.drive();
    until_true("it is complete", || node(&host.status(), "job-0")["completed"] == true);
    assert_eq!(fs::read_to_string(host.path("runs")).unwrap(), "run\n");
}

#[test]
fn nodes_start_after_the_binary_was_replaced() {
    let mut host = Host::new(false);
    host.declare(
        r#"[group.own]
count = 0
boot.command = ["{levelhead}", "node", "--port", "{port}"]
[group.agent]
count = 0
join.mode = "agent"
boot.command = ["sleep", "120"]
"#,
    );
    host.drive();
    host.replace_binary();
    host.run("scale own=1 agent=1 --yes --timeout 60s");
    assert_ne!(host.ready("own-0", 1).0, host.ready("agent-0", 1).0);
}

/// The second command reuses the first one's shim, which was started with a different limit.
#[test]
fn node_starts_with_the_limits_of_its_driver() {
    let world = World::new(&group(
        "web",
        4,
        r#"["sh", "-c", "echo $(ulimit -Sn) $(umask); exec sleep 120"]"#,
    ));
    for (line, slots, want) in [
        ("ulimit -Sn 500; umask 027; levelhead up --once --yes", 0..4, "500 0027\n"),
        ("ulimit -Sn 600; umask 002; levelhead scale web=5 --yes", 4..5, "600 0002\n"),
    ] {
        assert!(shell(&world, line).output().unwrap().status.success(), "{line}");
        for index in slots {
            let printed = || world.run(&["logs", &format!("web-{index}")]).out;
            until_true("it printed its limits", || !printed().is_empty());
            assert_eq!(printed(), want);
        }
    }
}
