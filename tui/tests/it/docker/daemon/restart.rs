//! An engine that restarts under a running driver.

use crate::{
    docker::support::{fleet::group, private_engine::PrivateEngine},
    support::world::{World, node, until_true},
};

/// The outage does not count as a node failure or a completion, and the nodes return with the engine.
#[test]
fn nodes_return_after_an_engine_restart() {
    let Some(mut engine) = PrivateEngine::new() else { return };
    let file = format!(
        "[provider.box]\nkind = \"docker\"\ninit = true\nnetworks = [\"none\"]\nhost = \"unix://{}\"\n{}",
        engine.socket().display(),
        group("web", 2, r#"["sh", "-c", "trap 'exit 0' TERM; sleep 3600 & wait"]"#, "")
            + "restart.when = 'failure'"
    );
    let mut world = World::new(&file);
    world.drive();
    world.until_state("converged");
    assert_eq!(engine.running(), 2);
    engine.stop();
    until_true("the provider error is reported", || {
        let view = world.status();
        let providers = view["providers"].as_array().unwrap();
        providers.iter().any(|one| one["name"] == "box" && one["trouble"].is_string())
    });
    let view = world.status();
    // No exit was observed, so the nodes' state is unchanged and nothing is done.
    assert_eq!((&view["ready"], &view["holds"]), (&2.into(), &serde_json::json!([])));
    assert!(engine.start());
    until_true("both are back", || engine.running() == 2);
    let view = world.until_state("converged");
    for slot in ["web-0", "web-1"] {
        assert!(node(&view, slot)["attempt"].as_u64().unwrap() <= 3, "{view}");
    }
    world.expect(0, &["down", "FILE", "--yes"]);
    assert_eq!(engine.running(), 0);
    world.stop_drivers();
}
