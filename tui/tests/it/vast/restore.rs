//! A backup that is restored on an empty machine continues the run on its instances.

use std::fs;

use serde_json::json;

use super::support::{SLEEPS, Vast, machines, set_secret, shows};
use crate::support::world::until_true;

const KEY_FILE: &str = "providers/vast/id_ed25519";

#[test]
fn instances_and_avoided_machines_are_known_with_the_key_and_without() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    set_secret(&world, "store.key", "0b5e1c7d9f3a42688a6c4e2f1d3b5a79");
    vast.write(&world, "[store]\nencryption_key = \"file:store.key\"", SLEEPS);
    vast.order(&json!({"machines": {"500": "exited"}}));
    world.expect(0, &["up", "--yes"]);
    let (rented, pids) = (machines(&vast.instances()), world.pids());
    let key = fs::read(world.state().join(KEY_FILE)).unwrap();

    let messages = world.restore_on_empty_machine();
    assert!(!messages.contains("warning"), "{messages}");
    assert_eq!(fs::read(world.state().join(KEY_FILE)).unwrap(), key);
    shows(&world, 0, "exec gpu-0 -- echo reached", "reached");
    assert!(world.json(&["offers", "gpu"])["offers"][0]["avoided"].is_string());
    world.expect(0, &["journal", "forget", "providers/vast/avoided/500"]);
    assert!(world.json(&["offers", "gpu"])["offers"][0]["avoided"].is_null());

    vast.write(&world, "", SLEEPS);
    world.expect(0, &["token", "add", "ada"]);
    let messages = world.restore_on_empty_machine();
    assert!(
        messages.contains("needs `encryption_key`") && messages.contains("since: ada"),
        "{messages}"
    );
    world.drive();
    until_true("a new key is attached", || world.run(&["exec", "gpu-0", "--", "true"]).code == 0);
    world.until_state("converged");
    assert_ne!(fs::read(world.state().join(KEY_FILE)).unwrap(), key);
    assert_eq!((machines(&vast.instances()), world.pids()), (rented, pids));
    world.expect(0, &["down", "--yes"]);
    assert_eq!(vast.live().len(), 0);
}
