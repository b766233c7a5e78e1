//! Checks that run before any container is changed.

use bollard::query_parameters::{RemoveImageOptions, TagImageOptions};

use super::{
    engine::load,
    support::fleet::{Fleet, IMAGE, group, provider, sleepers},
};
use crate::support::world::until_true;

const UP: [&str; 3] = ["up", "FILE", "--yes"];
const DOWN: [&str; 3] = ["down", "FILE", "--yes"];

/// An image that is missing or cannot be pulled affects no node, however the change is confirmed.
#[test]
fn missing_image_is_refused_before_any_change() {
    let file = sleepers(2) + "update = { mode = \"recreate\" }\n";
    let Some(mut fleet) = Fleet::of_version_1(&file) else { return };
    fleet.world.expect(0, &UP);
    let before = fleet.ids();
    let typo = file.replace(IMAGE, "127.0.0.1:1/typo:1");
    let pulling = typo.replace("init", "pull = \"missing\"\ninit");
    for (file, words) in [(pulling, "cannot be pulled"), (typo, "not on the engine")] {
        fleet.world.write(&file);
        let reported = fleet.world.expect(71, &UP).err;
        assert!(reported.contains(words), "{reported}");
    }
    fleet.world.drive();
    until_true("it is reported", || {
        fleet.world.status()["file"].to_string().contains("is unavailable")
    });
    fleet.world.expect(71, &UP);
    assert_eq!(fleet.ids(), before);
}

/// A plan is bound to the image that its tag resolved to, and so is a revision while any node uses
/// it.
#[test]
fn image_is_locked_from_the_plan_until_nothing_runs_it() {
    let Some(fleet) = Fleet::of_version_1("") else { return };
    let (repo, other) = ("levelhead-test/moving", "levelhead-test/busybox:2");
    if fleet.ask(fleet.docker.inspect_image(other)).is_err() {
        fleet.ask(load(&fleet.docker, other)).unwrap();
    }
    let image = format!("{repo}:{}", fleet.world.uuid());
    let point_at = |source: &str| {
        let to = TagImageOptions { repo: Some(repo.into()), tag: Some(fleet.world.uuid().into()) };
        fleet.ask(fleet.docker.tag_image(source, Some(to))).unwrap();
        fleet.ask(fleet.docker.inspect_image(&image)).unwrap().id.unwrap()
    };
    fleet.world.write(&sleepers(1).replace(IMAGE, &image));
    let first = point_at(IMAGE);
    let plan = fleet.world.json(&["plan", "FILE"]);
    assert_eq!(plan["images"]["web"], first);
    let confirm = ["up", "FILE", "--confirm", plan["hash"].as_str().unwrap()];
    point_at(other);
    assert!(fleet.world.run(&confirm).err.contains("does not match the current plan"));
    point_at(IMAGE);
    fleet.world.expect(0, &confirm);
    let second = point_at(other);
    fleet.world.write(&sleepers(2).replace(IMAGE, &image));
    assert!(fleet.world.expect(0, &UP).err.contains(&first));
    assert_eq!(fleet.node("web-1").image, first);
    fleet.world.expect(0, &DOWN);
    fleet.world.expect(0, &UP);
    assert_eq!(fleet.node("web-0").image, second);
    fleet.world.expect(0, &DOWN);
    fleet.ask(fleet.docker.remove_image(&image, None::<RemoveImageOptions>, None)).unwrap();
}

/// The suite uses the image of the provider's group, and needs no volume.
#[test]
fn engine_passes_the_conformance_suite() {
    let Some(fleet) = Fleet::new(&sleepers(1)) else { return };
    fleet.world.expect(0, &["doctor", "--file", "FILE", "--provider", "box"]);
}

/// A provider must stay declared until its nodes are gone.
#[test]
fn provider_with_nodes_cannot_be_renamed() {
    let Some(fleet) = Fleet::new(&sleepers(1)) else { return };
    fleet.world.expect(0, &UP);
    let renamed = sleepers(1).replace(".box]", ".crate]").replace("\"box\"", "\"crate\"");
    fleet.world.write(&renamed);
    assert!(fleet.world.expect(71, &UP).err.contains("keep [provider.box]"));
    fleet.world.write(&(super::support::fleet::provider("") + &renamed));
    fleet.world.expect(0, &UP);
    fleet.world.write(&renamed);
    fleet.world.expect(0, &DOWN);
    fleet.assert_cleaned_up();
}

/// Covers agents that cannot reach their driver, and nodes that would share a fixed port.
#[test]
fn config_that_can_never_come_up_is_invalid() {
    let agents = sleepers(1).replace("count", "join.mode = \"agent\"\ncount");
    let fixed = |count| {
        let file = sleepers(count).replace("networks = [\"none\"]", "ports.http = \"19871:80\"");
        file.replace("settle", "ports = [\"http\"]\nsettle")
    };
    let rows = [
        (agents.replace("none", "bridge"), Some("loopback address")),
        (agents.replace("none", "host"), None),
        (fixed(1), None),
        (fixed(2), Some("fixed port 19871")),
        (fixed(1) + "update = { max_surge = 1 }\n", Some("fixed port 19871")),
    ];
    for (file, words) in rows {
        let done = crate::support::world::World::new(&file).run(&["validate", "FILE"]);
        assert_eq!(done.code == 0, words.is_none(), "{file}{}", done.err);
        assert!(done.err.contains(words.unwrap_or_default()), "{}", done.err);
    }
}

/// This applies across groups, and to live edits as well as the file.
#[test]
fn fixed_port_cannot_be_shared() {
    let file = |web, api| {
        let groups =
            [("web", web), ("api", api)].map(|(name, count)| group(name, count, "[\"x\"]", ""));
        provider("ports.http = \"19872:80\"")
            + &groups.concat().replace("settle", "ports = [\"http\"]\nsettle")
    };
    let reported = crate::support::world::World::new(&file(1, 1)).expect(65, &["validate"]).err;
    assert!(reported.contains("cannot share the fixed port 19872"), "{reported}");
    let Some(fleet) = Fleet::new(&file(0, 0)) else { return };
    fleet.world.expect(0, &UP);
    fleet.world.expect(0, &["scale", "web=1", "--dry-run"]);
    for counts in [["web=2", "api=0"], ["web=1", "api=1"]] {
        let reported = fleet.world.expect(65, &["scale", counts[0], counts[1], "--yes"]).err;
        assert!(reported.contains("cannot share the fixed port 19872"), "{reported}");
    }
}
