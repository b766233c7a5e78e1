//! Node output and commands are redacted by value and by key wherever they are shown.

use std::fs;

use super::delivery::{CANARY, Case};
use crate::support::world::{World, group};

#[test]
fn rotated_output_is_joined_and_redacted() {
    let case = Case::new();
    case.declare("exec sleep 86391", "true");
    let world = &case.world;
    world.expect(0, &["up", "--yes"]);
    let lease = world.leases().into_iter().find(|name| name.starts_with("web-0")).unwrap();
    let dir = world.state().join("providers/process").join(lease);
    let (head, rest) = CANARY.split_at(8);
    fs::write(dir.join("stdout.log.1"), format!("{rest}\npassword=one\nis {head}")).unwrap();
    fs::write(dir.join("stdout.log"), format!("{rest}\nAuthorization: Bearer two\n")).unwrap();
    let logs = |lines| {
        world.expect(0, &["logs", "web-0", "--lines", lines]).out.replace("[redacted]", "#")
    };
    assert_eq!(logs("9"), "#\npassword=#\nis #\nAuthorization: Bearer #\n");
    assert_eq!(logs("1"), "Authorization: Bearer #\n");
    assert_eq!(logs("0"), "");
}

/// Arguments that only might be secrets are accepted, but every command hides them.
#[test]
fn command_arguments_are_redacted_everywhere() {
    let command = r#"["sh", "-c", "exec sleep 86390", "--auth", "hunter2", "--pass=hunter2"]"#;
    let world = World::new(&group("web", 1, command));
    world.expect(0, &["up", "--yes"]);
    world.expect(0, &["scale", "web=2", "--yes"]);
    world.write(&group("web", 3, command));
    for words in ["status", "plan", "journal export", "journal inspect records"] {
        let done = world.expect(0, &words.split(' ').chain(["--json"]).collect::<Vec<_>>());
        assert!(!done.out.contains("hunter2"), "{words}: {}", done.out);
    }
}
