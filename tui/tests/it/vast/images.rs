//! The image that a machine is rented with.

use std::fs;

use super::support::Vast;
use crate::support::registry;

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
    world.expect(0, &["down", "--yes"]);
}
