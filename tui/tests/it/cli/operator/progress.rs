//! The progress lines of a change.

use crate::support::world::{World, group, kill, node, until_true};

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
