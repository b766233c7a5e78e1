//! The progress lines of a change.

use crate::support::world::{World, ended, group, kill, node, until_true};

#[test]
fn recovered_node_is_not_failing_while_it_is_deleted() {
    // It stops slowly, so that progress shows its deletion.
    let slow = r#"["sh", "-c", "trap 'sleep 1; exit' TERM; while :; do sleep 0.1; done"]"#;
    let mut world = World::new(&group("web", 1, slow));
    world.drive();
    world.until_state("converged");
    kill(world.pids()["web-0"]);
    until_true("the node has recovered", || {
        let view = world.status();
        let web = node(&view, "web-0");
        web["failures"] == 1 && web["ready"] == true
    });
    let down = world.expect(0, &["down", "--yes", "FILE"]);
    assert!(down.err.contains("1 deleting") && !down.err.contains("failing"), "{down:?}");
}

#[test]
fn a_job_counts_as_completed_only_when_its_present_revision_has() {
    let job = |script: &str| {
        format!(
            "[group.migrate]\nkind = 'job'\ncount = 1\nboot.command = ['sh', '-c', '{script}']\n\
             boot.settle = '50ms'\npolicy.restart.attempts = 1\n"
        )
    };
    let world = World::new(&job("true"));
    world.expect(0, &["up", "--yes"]);
    let go = world.dir().join("go");
    world.write(&job(&format!("until [ -e {} ]; do sleep 0.02; done; exit 1", go.display())));
    let mut up = world.spawn("up", &["up", "--yes"]);
    let printed = || std::fs::read_to_string(world.dir().join("up.err")).unwrap();
    until_true("the job is shown as running", || printed().contains("0/1 completed, 1 running"));
    assert!(!printed().contains("1/1 completed"), "{}", printed());
    std::fs::write(go, "").unwrap();
    assert!(!ended(&mut up).success());
}
