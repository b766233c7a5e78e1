//! Data that passes between Levelhead and a provider: listings, identifiers and stop settings.

use std::{fs, os::unix::fs::PermissionsExt as _};

use serde_json::{Value, json};

use super::account::{Account, DOWN, UP, file};
use crate::support::world::{World, node, servers, until_true};

#[test]
fn malformed_listing_entry_does_not_hide_a_lost_machine() {
    let mut world = World::new(&file("first", "web"));
    let account = Account::new(&world, "first");
    account.set("extra", r#"[{"slot": "someone else's machine"}, 7]"#);
    world.drive();
    until_true("both are ready", || world.status()["ready"] == 2);
    let [lost, kept] = account.machines().try_into().unwrap();
    fs::remove_file(lost).unwrap();
    until_true("it is replaced", || account.machines().len() == 2);
    assert!(kept.exists());
    assert_eq!(account.requests("create-lease").len(), 3);
}

#[test]
fn foreign_directory_does_not_hide_a_lost_process() {
    let mut world = World::new(&servers("web", 2));
    world.expect(0, &UP);
    world.expect(0, &["stop", "web-0", "--file", "FILE", "--yes"]);
    let leases = world.state().join("providers/process");
    fs::create_dir(leases.join("other-0.1")).unwrap();
    fs::write(leases.join("other-0.1/owner.json"), "{}").unwrap();
    world.drive();
    // A stopped node has no process to watch, so only a listing can notice this.
    let before = node(&world.status(), "web-0")["attempt"].clone();
    fs::remove_dir_all(leases.join("web-0.1")).unwrap();
    until_true("the loss is noticed", || node(&world.status(), "web-0")["attempt"] != before);
}

#[test]
fn identifiers_that_look_like_secrets_are_never_rewritten() {
    let secret = "boot.secret_env = { PASSWORD = \"file:password\" }\n";
    let mut world = World::new(&(file("first", "passbolt") + secret));
    fs::write(world.dir().join("password"), "passbolt").unwrap();
    fs::set_permissions(world.dir().join("password"), fs::Permissions::from_mode(0o600)).unwrap();
    let account = Account::new(&world, "first");
    account.set("prefix", "arn:secrets:");
    let orphan = json!([{"slot": "passbolt-7", "attempt": world.uuid(), "fence": 1,
        "lease": {"id": "arn:secrets:orphan"}}]);
    world.expect(0, &UP);
    account.set("extra", &orphan.to_string());
    world.drive();
    until_true("the orphan is reported", || !world.events_of("orphan", "passbolt-7").is_empty());
    // Without a driver, `status` reads the orphan back from that event.
    world.end_driver(rustix::process::Signal::TERM);

    let machine: Value =
        serde_json::from_slice(&fs::read(&account.machines()[0]).unwrap()).unwrap();
    let id = machine["lease"]["id"].as_str().unwrap();
    let status = world.status();
    assert_eq!(node(&status, machine["slot"].as_str().unwrap())["lease"], id);
    assert_eq!(status["orphans"][0]["lease"], "arn:secrets:orphan");
    assert!(world.events_of("orphan", "passbolt-7")[0].to_string().contains("arn:secrets:orphan"));
    let export = world.expect(0, &["journal", "export", "--file", "FILE"]).out;
    assert!(export.contains(id) && export.contains(r#""ssh_key":"passbolt""#), "{export}");

    account.set("extra", "[]");
    world.expect(0, &DOWN);
    assert_eq!((account.requests("create-lease").len(), account.machines().len()), (2, 0));
}

#[test]
fn program_gets_the_stop_settings_and_can_report_a_kill() {
    let settings = "boot.stop_signal = \"INT\"\nboot.stop_target = \"main\"\n\
                    boot.stdin = \"open\"\nboot.user = \"app:web\"\n";
    let world = World::new(&(file("first", "web") + settings));
    let account = Account::new(&world, "first");
    account.set("stubborn", "");
    world.expect(0, &UP);
    let spec = &account.requests("start-bootstrap")[0]["spec"];
    let given = ["stop_signal", "stop_target", "stdin", "user"].map(|key| &spec["boot"][key]);
    assert_eq!(given, ["SIGINT", "main", "open", "app:web"]);
    assert_eq!(spec["shape"]["labels"], json!({}));
    let down = world.expect(0, &DOWN);
    assert!(down.err.contains("SIGKILL"), "{down:?}");
}
