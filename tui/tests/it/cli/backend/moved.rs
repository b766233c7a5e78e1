//! A provider that points to another backend is refused while leases remain.

use std::fs;

use super::account::{Account, DOWN, UP, file};
use crate::support::world::{World, until, until_true};

/// Two nodes in the account `first`, without a driver.
fn two_nodes() -> (World, Account) {
    let world = World::new(&file("first", "web"));
    let first = Account::new(&world, "first");
    world.expect(0, &UP);
    (world, first)
}

#[test]
fn other_arguments_are_refused_until_the_leases_are_gone() {
    let (world, first) = two_nodes();
    let second = Account::new(&world, "second");
    world.write(&file("second", "web"));
    let scale = ["scale", "web=3", "--file", "FILE", "--yes"];
    for words in [&DOWN[..], &UP, &scale, &["plan", "FILE", "--offline"], &["driver", "FILE"]] {
        let refused = world.expect(71, words);
        assert!(refused.err.contains("2 leases on program `python3 -IS account.py first`"));
    }
    world.expect(71, &["doctor", "--file", "FILE"]);
    assert!(world.expect(0, &["status", "FILE"]).err.contains("warning: provider `cloud` now"));
    let confirm = world.paste(world.run(&DOWN).next());
    assert!(confirm.code == 71 && confirm.err.contains("has none of them"), "{confirm:?}");
    assert_eq!((first.machines().len(), second.machines().len()), (2, 0));

    world.write(&file("first", "web"));
    world.expect(0, &DOWN);
    world.write(&file("second", "web"));
    world.expect(0, &UP);
    assert_eq!(world.json(&["provider", "confirm", "cloud", "--file", "FILE"])["generation"], 2);
    assert_eq!((first.machines().len(), second.machines().len()), (0, 2));
}

#[test]
fn suggested_command_confirms_a_renamed_backend() {
    let (world, first) = two_nodes();
    let renamed = Account(world.dir().join("renamed"));
    fs::rename(&first.0, &renamed.0).unwrap();
    world.write(&file("renamed", "web"));
    let confirm = world.paste(world.expect(71, &UP).next());
    assert!(confirm.code == 0 && confirm.out.contains("(version 2)"), "{confirm:?}");
    world.expect(0, &UP);
    assert_eq!(renamed.requests("create-lease").len(), 2, "no node was replaced");
    world.expect(0, &DOWN);
    assert_eq!(renamed.machines().len(), 0);
}

#[test]
fn provider_with_leases_keeps_its_name_and_kind() {
    let (world, first) = two_nodes();
    let local = "[group.web]\ncount = 2\nprovider = \"cloud\"\nboot.command = [\"true\"]\n";
    let renamed = file("first", "web").replace("cloud", "sky");
    let other_kind = format!("[provider.cloud]\nkind = \"process\"\n{local}");
    for (text, why) in [(renamed, "not declared"), (other_kind, "of kind `process`")] {
        world.write(&text);
        for words in [&DOWN[..], &["driver", "FILE"]] {
            assert!(world.expect(71, words).err.contains(why), "{words:?} {why}");
        }
    }
    assert_eq!(first.machines().len(), 2);
}

/// This is the situation after a backup of release 0c5449bb was restored on an empty machine.
#[test]
fn each_lease_knows_its_backend() {
    let (world, _first) = two_nodes();
    let documents = world.expect(0, &["journal", "inspect", "documents", "--file", "FILE"]).out;
    let record = documents.split_whitespace().find(|it| it.starts_with("backends/")).unwrap();
    world.expect(0, &["journal", "forget", record, "--file", "FILE"]);
    world.expect(65, &["journal", "forget", record, "--file", "FILE"]);
    let _second = Account::new(&world, "second");
    world.write(&file("second", "web"));
    assert!(world.expect(71, &DOWN).err.contains("now points to"));
    world.write(&file("first", "web"));
    world.expect(0, &DOWN);
}

#[test]
fn equal_backend_id_needs_no_confirmation() {
    let world = World::new(&file("first", "web"));
    let first = Account::new(&world, "first");
    first.set("id", "account 1");
    world.expect(0, &UP);
    first.select();
    world.write(&file("current", "web"));
    world.expect(0, &DOWN);
    assert_eq!(first.machines().len(), 0);
}

#[test]
fn backend_change_under_a_running_driver_is_refused() {
    // A save creates nodes only if they cost nothing.
    let free = file("current", "web").replace("secrets = true", "secrets = true\nmax_price = 0");
    let mut world = World::new(&free);
    let [first, second] = ["first", "second"].map(|name| Account::new(&world, name));
    first.set("id", "account-1");
    second.set("id", "account-2");
    first.select();
    world.drive();
    world.until_state("converged");
    let machines = first.machines();

    second.select();
    assert!(world.expect(71, &DOWN).err.contains("(id account-1)"));
    second.until_listed(4);
    let status = world.status()["providers"].to_string();
    assert!(status.contains("levelhead provider confirm cloud"), "{status}");
    world.write(&free.replace("count = 2", "count = 3"));
    let problem = until("the reload is refused", || {
        world.status()["file"]["problem"].as_str().map(str::to_owned)
    });
    assert!(problem.contains("levelhead provider confirm cloud"), "{problem}");
    assert_eq!(second.requests("create-lease").len(), 0);

    first.select();
    until_true("the reload is applied", || world.status()["ready"] == 3);
    assert_eq!(first.requests("create-lease").len(), 3);
    assert!(machines.iter().all(|machine| machine.exists()));

    // The account itself gets a new id. The running driver picks up the confirmation.
    first.set("id", "account-1-renamed");
    assert_eq!(world.paste(world.expect(71, &DOWN).next()).code, 0);
    world.expect(0, &DOWN);
    assert_eq!(first.machines().len(), 0);
}
