//! Input that cannot be imported.

use super::support::{assert_has, import, write_files};
use crate::support::world::World;

#[test]
fn refusal_has_a_place_and_a_next_step_and_prints_no_file() {
    let world = World::new("");
    assert_has(&world.expect(65, &["import"]).err, &["found none of these files: compose.yaml"]);
    write_files(&world, &[("compose.yaml", "services:\n  web:\n")]);
    let done = world.expect(65, &["import"]);
    assert_has(&done.err, &["compose.yaml:2: the service `web` needs `image`", "next: "]);
    assert_eq!(done.out, "");
}

#[test]
fn terminal_escapes_are_printed_as_text() {
    let world = World::new("");
    let text = r#"services: {"a\e[2J": {build: "\e]0;t\a", "\e[31m": 1, environment: {A: "\e[2J\u202e"}}}"#;
    write_files(&world, &[("compose.yaml", text)]);
    let done = import(&world, &[]);
    assert_has(&done.out, &[r#"A = "\u001B[2J\u202E""#]);
    assert!(!(done.out + &done.err).contains(['\u{1b}', '\u{7}', '\u{202e}']));
}
