//! Another engine's "no such container" is no proof that a node is gone.

use std::{fs, os::unix::fs::symlink, path::Path};

use crate::{
    docker::support::{
        fleet::{Fleet, sleepers},
        private_engine::PrivateEngine,
    },
    support::world::until_true,
};

#[test]
fn switched_engine_is_refused_and_proves_no_absence() {
    let Some(own) = PrivateEngine::new() else { return };
    let Some(mut fleet) = Fleet::new("") else { return };
    let link = fleet.world.dir().join("engine.sock");
    let point_to = |socket: &Path| {
        symlink(socket, link.with_extension("new")).unwrap();
        fs::rename(link.with_extension("new"), &link).unwrap();
    };
    let host = format!("kind = \"docker\"\nhost = \"unix://{}\"", link.display());
    fleet.world.write(&sleepers(2).replace("kind = \"docker\"", &host));
    let usual = Path::new("/var/run/docker.sock");
    point_to(usual);
    fleet.world.expect(0, &["up", "FILE", "--yes"]);
    let before = fleet.ids();

    point_to(&own.socket());
    for words in [&["down", "FILE", "--yes"][..], &["driver", "FILE"]] {
        assert!(fleet.world.expect(71, words).next().starts_with("levelhead provider confirm box"));
    }

    point_to(usual);
    fleet.world.drive();
    fleet.world.until_state("converged");
    point_to(&own.socket());
    // The first engine's event makes the driver inspect the container, and the second engine answers.
    fleet.ask(fleet.docker.kill_container(&before["web-0"], None)).unwrap();
    fleet.world.expect(71, &["scale", "web=3", "--file", "FILE", "--yes"]);
    assert_eq!(fleet.world.events_of("failure", "web-0").len(), 0);
    assert_eq!(own.running(), 0);

    point_to(usual);
    fleet.until_replaced("web-0", &before["web-0"]);
    until_true("both are ready", || fleet.world.status()["ready"] == 2);
    assert_eq!(fleet.ids()["web-1"], before["web-1"]);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

#[test]
fn volume_without_nodes_ties_its_provider_to_the_engine() {
    let Some(own) = PrivateEngine::new() else { return };
    let Some(fleet) = Fleet::new("") else { return };
    let file = format!("{}\n[volume.data]\nprovider = \"box\"\n", sleepers(0));
    fleet.world.write(&file);
    fleet.world.expect(0, &["up", "FILE", "--yes"]);

    let host = format!("kind = \"docker\"\nhost = \"unix://{}\"", own.socket().display());
    let moved = file.replace("kind = \"docker\"", &host);
    let renamed = file.replace("provider.box", "provider.new").replace("\"box\"", "\"new\"");
    for changed in [moved, renamed] {
        fleet.world.write(&changed);
        let refused = fleet.world.expect(71, &["down", "FILE", "--volumes", "--yes"]).err;
        assert!(refused.contains("it still has volume.data"), "{refused}");
    }

    fleet.world.write(&file);
    assert_eq!(fleet.world.status()["resources"][0]["status"], "ready");
    fleet.world.expect(0, &["down", "FILE", "--volumes", "--yes"]);
    fleet.assert_cleaned_up();
}
