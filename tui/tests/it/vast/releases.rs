//! Source and built images on rented machines.

use super::support::Vast;
use crate::cli::releases::put;

#[test]
fn a_machine_gets_the_source_and_a_rollback_rents_one_with_the_earlier() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    let group = "boot.source = 'app'\nboot.setup = ['cp', 'version', 'built']\n\
                 boot.command = ['sleep', '999']\npolicy.update.observation = '0s'";
    vast.write(&world, "", group);
    let built = || world.expect(0, &["exec", "gpu", "--", "cat", "built"]).out;
    for version in ["1", "2"] {
        put(&world, "app/version", version);
        world.expect(0, &["up", "--yes"]);
        assert_eq!(built(), version);
    }
    world.expect(0, &["rollback", "--yes"]);
    assert_eq!((built().as_str(), vast.live().len()), ("1", 1));
    world.expect(0, &["down", "--yes"]);
}

#[cfg(feature = "docker")]
#[test]
fn a_machine_is_rented_with_the_image_that_was_built_and_pushed() {
    use crate::{
        docker::builds::{Builder, write_project},
        support::registry,
    };

    let Some(vast) = Vast::start().filter(|_| registry::is_installed()) else { return };
    let mut world = vast.world();
    let Some(_builder) = Builder::start(&mut world) else { return };
    registry::run(world.program("sh"), &format!("serve {} 5000", world.dir().display()));
    write_project(&world, "1");
    vast.write(&world, "", "boot.command = ['sleep', '999']");
    let text = std::fs::read_to_string(world.file()).unwrap().replace("lock_images = false", "");
    let build = "shape.build = { context = 'app', push = '127.0.0.1:5000/app' }";
    world.write_raw(&text.replace("shape.image = \"cuda:12\"", build));
    world.expect(0, &["up", "--yes"]);
    let image = vast.live()[0]["order"]["image"].to_string();
    assert!(image.contains("127.0.0.1:5000/app@sha256:"), "{image}");
    world.expect(0, &["down", "--yes"]);
}
