//! Access to the files that release 0.1 produced.

use std::{fs, path::Path, process::Command};

use crate::support::world::World;

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/released/7a3f68c");

pub(super) fn fixture(name: &str) -> String {
    fs::read_to_string(Path::new(FIXTURES).join(name)).unwrap()
}

/// A copy of the run that the release left behind.
pub(super) fn released_run() -> World {
    let world = World::new("");
    let mut tar = Command::new("tar");
    tar.args(["--no-same-owner", "-xzpf", &format!("{FIXTURES}/run.tar.gz")]);
    assert!(tar.current_dir(world.dir()).status().unwrap().success());
    world.write_raw(&fixture("cluster.toml"));
    fs::write(world.dir().join("cloud.py"), fixture("cloud.py")).unwrap();
    world
}
