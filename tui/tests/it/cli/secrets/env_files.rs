//! The values of env files are in no plan and no journal, whatever their names are.

use std::fs;

use crate::support::world::{World, until_true};

const FILE: &str = r#"env_file = ".env"
[group.web]
count = 1
boot.command = ["sh", "-c", "echo $MAILGUN $HOOK ${SLACK} > $SEEN; exec sleep 86391"]
boot.env = { HOOK = "https://hooks.example/${SLACK}", SEEN = "SEEN_PATH" }
boot.env_file = ".env"
"#;

fn world() -> World {
    let world = World::new("");
    world.write(&FILE.replace("SEEN_PATH", &world.dir().join("seen").display().to_string()));
    world
}

fn write_values(world: &World, age: &str) {
    let text = format!("MAILGUN={age}-Zq81-mail\nSLACK={age}-Zq81-slack\n");
    fs::write(world.dir().join(".env"), text).unwrap();
}

fn until_node_has(world: &World, age: &str) {
    let wanted =
        format!("{age}-Zq81-mail https://hooks.example/{age}-Zq81-slack {age}-Zq81-slack\n");
    until_true("the node has the values", || {
        fs::read_to_string(world.dir().join("seen")).is_ok_and(|seen| seen == wanted)
    });
}

#[test]
fn no_plan_and_no_backup_has_a_value_of_an_env_file() {
    let world = world();
    write_values(&world, "old");
    world.expect(0, &["up", "--yes"]);

    write_values(&world, "new");
    let plan = world.run(&["plan"]).out;
    assert!(plan.contains(r#"~ boot.env.MAILGUN: "[redacted]" -> "[redacted]""#), "{plan}");
    let rollback = ["rollback", "--dry-run", "--json"];
    for words in
        [&["plan"][..], &["plan", "--json"], &["up", "--yes"], &rollback, &["rollback", "--yes"]]
    {
        let done = world.run(words);
        assert!(!done.out.contains("Zq81") && !done.err.contains("Zq81"), "{done:?}");
    }
    until_node_has(&world, "old");

    let backup = world.dir().join("copy.db");
    world.expect(0, &["journal", "backup", backup.to_str().unwrap()]);
    assert!(!String::from_utf8_lossy(&fs::read(backup).unwrap()).contains("Zq81"));
}

#[test]
fn a_journal_without_its_values_takes_them_from_the_env_file() {
    let mut world = world();
    write_values(&world, "old");
    world.expect(0, &["up", "--yes"]);
    let pids = world.pids();
    let lose_values = |world: &mut World| {
        world.stop_drivers();
        fs::remove_file(world.state().join("env-values.json")).unwrap();
    };

    lose_values(&mut world);
    world.expect(0, &["up", "--yes"]);
    assert_eq!(world.pids(), pids);

    // With other values in the file, the nodes stay until a deploy replaces them.
    lose_values(&mut world);
    write_values(&world, "new");
    let refused = world.expect(71, &["restart", "--rolling", "web", "--yes"]);
    assert!(refused.err.contains("a variable from an env file"), "{refused:?}");
    assert_eq!(world.pids(), pids);

    world.expect(0, &["up", "--yes"]);
    until_node_has(&world, "new");
}
