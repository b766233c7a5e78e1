//! The image that a machine is rented with.

use std::fs;

use serde_json::Value;

use super::support::Vast;
use crate::support::{
    registry,
    world::{World, kill, until_true},
};

#[test]
fn a_machine_is_rented_with_the_digest_of_the_tag() {
    let Some(vast) = Vast::start().filter(|_| registry::is_installed()) else { return };
    let world = vast.world();
    registry::run(world.program("sh"), &format!("serve {} 5000", world.dir().display()));
    let digest = registry::run(world.program("sh"), "push 5000 one");
    vast.write(&world, "", "boot.command = [\"sleep\", \"999\"]");
    let text = fs::read_to_string(world.file()).unwrap().replace("lock_images = false", "");
    world.write_raw(&text.replace("cuda:12", "127.0.0.1:5000/app:1"));
    world.expect(0, &["up", "--yes"]);
    assert_eq!(vast.live()[0]["order"]["image"], format!("127.0.0.1:5000/app@{digest}"));
    assert_eq!(world.expect(0, &["run", "gpu", "--", "echo", "rented"]).out, "rented\n");
    assert_eq!((vast.instances().len(), vast.live().len()), (2, 1));
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn a_restart_on_the_same_machine_does_not_depend_on_a_supply_check() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let write = |world: &World, policy: &str| {
        vast.write(world, "", &format!("boot.command = [\"sleep\", \"999\"]\n{policy}"));
        let text = fs::read_to_string(world.file()).unwrap();
        world.write_raw(
            &text.replace("cuda:12", &format!("127.0.0.1:5000/app@sha256:{}", "0".repeat(64))),
        );
    };
    write(&world, "[supply]\nimages = 'digests'");
    world.drive();
    world.until_state("converged");
    let checks = |world: &World| {
        let is_check = |event: &&Value| event.to_string().contains("before starting a node");
        world.events().iter().filter(is_check).map(|it| it["count"].as_u64().unwrap()).sum::<u64>()
    };
    until_true("the image is checked for the machine", || checks(&world) == 1);
    let old = world.pids()["gpu-0"];
    kill(old);
    until_true("it runs again", || world.alive().get("gpu-0").is_some_and(|now| now != &[old]));
    world.until_state("converged");
    assert_eq!((checks(&world), vast.instances().len()), (1, 1));
    world.expect(0, &["down", "--yes"]);
}
