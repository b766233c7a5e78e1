//! A run that has the `process` provider and a fake cloud.

use std::{fs, path::PathBuf};

use crate::support::world::{Done, World};

pub(super) const CLOUD: &str = "[provider.cloud]\nkind = \"exec\"\n\
    program = [\"/bin/sh\", \"cloud.sh\", \"cloud\"]\nvisibility_ms = 100\n\
    listing_period_ms = 300\nrate_per_second = 1000\nrate_burst = 1000\n";

pub(super) fn with_cloud(body: &str) -> World {
    let world = World::new(&format!("{CLOUD}{body}"));
    fs::create_dir_all(instances_dir(&world)).unwrap();
    fs::write(world.dir().join("cloud.sh"), include_str!("../../support/cloud.sh")).unwrap();
    world
}

pub(super) fn instances_dir(world: &World) -> PathBuf {
    world.dir().join("cloud/instances")
}

/// The slot of each instance that the cloud has, sorted.
pub(super) fn instances(world: &World) -> Vec<String> {
    let all = fs::read_dir(instances_dir(world)).unwrap();
    let slots = all.filter_map(|it| fs::read_to_string(it.unwrap().path().join("slot")).ok());
    let mut slots: Vec<_> = slots.map(|slot| slot.trim().to_owned()).collect();
    slots.sort();
    slots
}

pub(super) fn fault(world: &World, fault: &str) {
    fs::write(world.dir().join("cloud/fault"), fault).unwrap();
}

pub(super) fn words(line: &str) -> Vec<&str> {
    line.split(' ').chain(["--file", "FILE"]).collect()
}

#[track_caller]
pub(super) fn expect(world: &World, code: i32, line: &str) -> Done {
    world.expect(code, &words(line))
}

#[track_caller]
pub(super) fn refused(world: &World, code: i32, line: &str, reason: &str) {
    let done = expect(world, code, line);
    assert!(done.err.contains(reason), "{done:?}");
}
