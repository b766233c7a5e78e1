//! `levelhead trace`.

use std::{fs, os::unix::fs::PermissionsExt as _};

use serde_json::Value;

use crate::{
    cli::guides::follow,
    support::world::{World, servers},
};

const PAGE: &str = include_str!("../../../../../docs/concepts/monitoring.md");

#[test]
fn the_example_works_and_mistakes_are_explained() {
    let mut world = World::new(&servers("web", 2));
    assert!(world.expect(65, &["trace"]).err.contains("the run has no operations yet"));
    follow(&world, PAGE, |line, text| {
        if line == "levelhead trace" {
            assert!(text.starts_with("operation 1 on web: succeeded after "), "{text}");
            assert_eq!(text.lines().map(str::len).max(), Some(80), "{text}");
            assert!(text.contains("\nweb-1  create ") && text.contains("# done"), "{text}");
        }
    });
    let file = world.dir().join("trace.json");
    let saved: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    assert_eq!(saved, world.json(&["trace", "1"]));
    assert_eq!(saved["complete"], true);
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    assert!(world.expect(65, &["trace", "--output", "trace.json"]).err.contains("already exists"));
    assert!(world.expect(0, &["trace", "-o", "json"]).out.starts_with('{'));
    for unknown in ["9", "db"] {
        assert_eq!(world.paste(world.expect(65, &["trace", unknown]).next()).code, 0);
    }

    world.drive();
    let socket = world.state().join("control.sock").display().to_string();
    assert_eq!(world.json(&["trace", "1", "--attach", &socket]), saved);
    assert_eq!(world.status().get("traces"), None);
}
