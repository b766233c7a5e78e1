//! A bundle appears whole or not at all, and only that exact file is deleted.

use std::{
    fs,
    io::Write as _,
    os::unix::fs::{MetadataExt as _, symlink},
};

use serde_json::Value;

use super::archive::Unpacked;
use crate::{
    cli::guides::follow,
    support::world::{World, servers},
};

const GUIDE: &str = include_str!("../../../../../docs/reference/troubleshooting.md");

fn names(world: &World) -> Vec<String> {
    let names = fs::read_dir(world.dir()).unwrap().map(|it| it.unwrap().file_name());
    let names = names.map(|name| name.into_string().unwrap());
    let mut names: Vec<_> = names.filter(|name| !name.starts_with("run-")).collect();
    names.sort();
    names
}

#[test]
fn the_guide_works() {
    let world = World::new(&servers("web", 0));
    world.expect(0, &["up", "--yes"]);
    let before = names(&world);
    follow(&world, GUIDE, |line, text| match line {
        "levelhead support preview" => assert!(text.contains("journal/events.jsonl"), "{text}"),
        "levelhead support preview cluster.toml" => {
            assert!(text.contains("[group.web]"), "{text}");
            assert_eq!(names(&world), before);
        }
        "tar -tzf bundle.tar.gz" => {
            let mode = fs::metadata(world.dir().join("bundle.tar.gz")).unwrap().mode();
            assert_eq!(mode & 0o777, 0o600);
        }
        "levelhead metrics" => assert_eq!(names(&world), before),
        _ => {}
    });
    assert_eq!(fs::read_dir(world.state().join("support")).unwrap().count(), 0);
}

#[test]
fn only_the_exact_file_is_deleted() {
    let world = World::new(&servers("web", 0));
    let at = |name: &str| world.dir().join(name);
    let refused = |name: &str, reason: &str| {
        let error = world.expect(71, &["support", "delete", name, "--json"]).err;
        let error: Value = serde_json::from_str(&error).unwrap();
        assert_eq!(error["error"]["details"]["reason"], reason, "{error}");
        assert!(fs::symlink_metadata(at(name)).is_ok());
    };
    world.expect(0, &["support", "create", "b"]);
    let content = fs::read(at("b")).unwrap();
    assert!(world.expect(65, &["support", "create", "b"]).err.contains("already exists"));
    refused("cluster.toml", "unknown");

    fs::hard_link(at("b"), at("moved")).unwrap();
    refused("b", "linked");
    fs::remove_file(at("b")).unwrap();
    refused("moved", "unknown");
    symlink("moved", at("b")).unwrap();
    refused("b", "linked");
    fs::remove_file(at("b")).unwrap();
    fs::copy(at("moved"), at("b")).unwrap();
    refused("b", "replaced");
    fs::rename(at("moved"), at("b")).unwrap();
    fs::OpenOptions::new().append(true).open(at("b")).unwrap().write_all(b"x").unwrap();
    refused("b", "changed");

    fs::write(at("b"), content).unwrap();
    assert_eq!(world.json(&["support", "delete", "./state/../b"])["deleted"], true);
    assert!(!at("b").exists());
    world.expect(65, &["support", "delete", "b"]);

    world.expect(0, &["support", "create", "b"]);
    fs::remove_file(at("b")).unwrap();
    assert_eq!(world.json(&["support", "delete", "b"])["deleted"], false);
}

/// A limit on the size of files kills the command with SIGXFSZ in the middle of its write.
#[test]
fn a_kill_during_the_write_leaves_nothing() {
    let world = World::new(&servers("web", 0));
    let before = names(&world);
    for words in ["support create out", "metrics --output out"] {
        let line = format!("ulimit -c 0; ulimit -f 1; exec levelhead {words}");
        let output = crate::cli::guides::shell(&world, &line).output().unwrap();
        assert_eq!(crate::support::world::code(output.status), 128 + 25, "{output:?}");
        assert_eq!(names(&world), before);
    }
}

#[test]
fn an_unusable_state_directory_does_not_prevent_a_bundle() {
    let world = World::new(&servers("web", 0));
    fs::write(world.state(), "not a directory").unwrap();
    let done = world.expect(0, &["support", "create", "b"]);
    assert!(done.err.contains("`support delete` will not know this bundle"), "{done:?}");
    assert!(Unpacked::read(&world, "b").0.contains_key("cluster.toml"));
}
