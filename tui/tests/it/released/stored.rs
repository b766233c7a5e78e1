//! Files, journals and backups of the release keep their meaning.

use std::{collections::BTreeSet, fs, sync::Arc};

use driver::config::{ProviderRegistry, Source, check};
use executor::provider::{exec::ExecFactory, process::ProcessFactory};
use serde_json::Value;

use super::fixtures::{fixture, released_run};
use crate::support::world::World;

/// The identity of each node: an upgrade must change none of it.
fn identities(view: &Value) -> Vec<[&Value; 4]> {
    let nodes = view["nodes"].as_array().unwrap().iter();
    nodes.map(|node| ["slot", "attempt", "lease", "completed"].map(|key| &node[key])).collect()
}

fn machines(world: &World) -> BTreeSet<String> {
    let files = fs::read_dir(world.dir().join("machines")).unwrap();
    files.map(|file| fs::read_to_string(file.unwrap().path()).unwrap()).collect()
}

/// Drives the released run, which must need no change, and takes it down.
fn assert_adopted(mut world: World) {
    let released: Value = serde_json::from_str(&fixture("status.json")).unwrap();
    let before = machines(&world);
    world.drive();
    let view = world.until_state("converged");
    assert_eq!(identities(&view), identities(&released));
    assert_eq!(view["generation"], released["generation"], "the live edits are kept");
    assert_eq!(machines(&world), before);
    world.expect(0, &["down", "FILE", "--yes"]);
    assert_eq!(machines(&world), BTreeSet::new());
}

#[cfg(feature = "docker")]
#[test]
fn version_1_file_keeps_its_revisions() {
    let registry = ProviderRegistry::new([
        Arc::new(ProcessFactory) as Arc<dyn executor::plugin::ProviderFactory>,
        Arc::new(ExecFactory),
        Arc::new(executor::provider::docker::DockerFactory),
    ]);
    let loaded = check(&Source::new("cluster.toml", fixture("all-keys.toml")), &registry).unwrap();
    let groups = loaded.shape.groups().map(|group| format!("{} {}", group.group, group.revision));
    assert_eq!(groups.collect::<Vec<_>>(), fixture("revisions.txt").lines().collect::<Vec<_>>());
}

#[test]
fn state_directory_opens_healthy_and_its_nodes_are_adopted() {
    let world = released_run();
    world.expect(0, &["journal", "verify"]);
    let released = fixture("events.jsonl");
    let released: Vec<Value> = released.lines().map(|line| line.parse().unwrap()).collect();
    assert_eq!(world.events(), released);
    assert!(world.expect(0, &["logs", "migrate-0"]).out.contains("migrated"));
    assert_adopted(world);
}

#[test]
fn backup_is_restored_and_its_nodes_are_adopted() {
    let world = released_run();
    fs::write(world.state().join("journal.db"), "lost").unwrap();
    let hash = world.json(&["journal", "restore", "backup.db"])["hash"].clone();
    world.expect(0, &["journal", "restore", "backup.db", "--confirm", hash.as_str().unwrap()]);
    assert_adopted(world);
}
