//! A plan needs a fresh listing of the providers that it changes, and a removal needs one afterwards.

use std::{fs, io::Write as _, process::Stdio};

use super::account::{Account, DOWN, UP, file};
use crate::support::world::{World, code, ended, group, kill, until_true};

/// Two nodes of `gpu` in a cloud that is listed only on demand, and the local group `local`.
fn running() -> (World, Account) {
    let (world, account) = declared();
    world.expect(0, &UP);
    (world, account)
}

fn declared() -> (World, Account) {
    let cloud = file("account", "gpu").replace("period_ms = 300", "period_ms = 600000");
    let local = group("local", 1, r#"["sleep", "86391"]"#);
    let world = World::new(&format!("confirm = \"manual\"\n{cloud}{local}"));
    let account = Account::new(&world, "account");
    (world, account)
}

fn scale(counts: &str) -> [&str; 5] {
    ["scale", counts, "--file", "FILE", "--yes"]
}

#[test]
fn a_failed_listing_refuses_only_the_plans_for_its_provider() {
    let (mut world, account) = running();
    account.set("refuse", "list-owned");

    for is_driven in [false, true] {
        if is_driven {
            world.drive();
        }
        for counts in ["gpu=1", "gpu=3"] {
            let refusal = world.expect(69, &scale(counts)).err;
            assert!(refusal.contains("provider `cloud`, which cannot be listed"), "{refusal}");
        }
        assert_eq!(account.machines().len(), 2);

        let done = world.expect(0, &scale(if is_driven { "local=1" } else { "local=2" }));
        assert!(done.err.contains("warning: the state of gpu is unknown"), "{done:?}");
    }

    account.unset("refuse");
    world.expect(0, &scale("gpu=1"));
    assert_eq!(account.machines().len(), 1);
}

#[test]
fn a_slow_listing_delays_only_the_plans_for_its_provider() {
    let (mut world, account) = running();
    account.set("stall", "list-owned");
    world.expect(0, &scale("local=2"));

    account.unset("stall");
    world.drive();
    world.until_state("converged");
    let plan = world.json(&["scale", "gpu=1", "--file", "FILE", "--dry-run"]);

    // The node that should stay is lost, which only a listing shows.
    let is_first = |path: &_| fs::read_to_string(path).unwrap().contains("\"gpu-0\"");
    let lost = account.machines().into_iter().find(|path| is_first(path)).unwrap();
    fs::remove_file(lost).unwrap();
    account.set("stall", "list-owned");
    let listings = account.requests("list-owned").len();
    let hash = plan["hash"].as_str().unwrap();
    let mut planning = world.spawn("plan", &["scale", "gpu=1", "--file", "FILE", "--dry-run"]);
    until_true("the provider is listed", || account.requests("list-owned").len() > listings);

    world.expect(0, &scale("local=1"));
    assert_eq!(planning.try_wait().unwrap(), None, "the plan waits for the listing");
    account.unset("stall");
    assert_eq!(code(ended(&mut planning)), 0);
    world.expect(70, &["scale", "gpu=1", "--file", "FILE", "--confirm", hash]);
}

#[test]
fn a_listing_that_is_never_complete_counts_with_an_inspection_of_each_node() {
    let (world, account) = declared();
    account.set("partial", "");
    world.expect(0, &UP);
    world.expect(0, &scale("gpu=3"));

    fs::remove_file(&account.machines()[0]).unwrap();
    account.set("refuse", "inspect");
    world.expect(69, &scale("gpu=1"));

    account.unset("refuse");
    world.expect(0, &DOWN);
    assert_eq!(account.machines().len(), 0);
}

#[test]
fn a_removal_needs_no_listing_but_succeeds_only_after_one() {
    for (fault, words) in [("refuse", &DOWN[..]), ("stall", &scale("gpu=0")), ("partial", &DOWN)] {
        let (world, account) = running();
        account.set(fault, "list-owned");

        let mut removing = world.spawn("remove", words);
        until_true("the known machines are destroyed", || account.machines().is_empty());
        until_true("the listing is awaited", || {
            let outstanding = world.status()["outstanding"].clone();
            outstanding.as_array().unwrap().iter().all(|one| one["subject"] == "provider cloud")
        });
        assert_eq!(removing.try_wait().unwrap(), None, "nothing shows that no machine is left");

        account.unset(fault);
        assert_eq!(code(ended(&mut removing)), 0);
    }
}

#[test]
fn a_driver_with_a_revoked_key_is_renewed_before_it_has_to_list() {
    let body = |count: &str| {
        let cloud = file("account", "gpu").replace("secrets = true", "env = [\"KEY\"]");
        format!("confirm = \"manual\"\n{}", cloud.replace("count = 2", count))
    };
    let mut world = World::new(&body("count = 1"));
    let account = Account::new(&world, "account");

    for (key, count) in [("first-key", "count = 1"), ("second-key", "count = 2")] {
        account.set("key", key);
        world.run_under(vec!["env".to_owned(), format!("KEY={key}")]);
        world.write(&body(count));
        world.expect(0, &["up", "-d", "--yes"]);
    }
    assert_eq!(account.machines().len(), 2);
    world.expect(0, &DOWN);
}

#[test]
fn down_goes_ahead_if_a_node_fails_while_it_asks() {
    let (mut world, account) = running();
    world.drive();

    // script(1) gives the command a terminal.
    let line = format!(
        "'{}' down --state-dir '{}'",
        env!("CARGO_BIN_EXE_levelhead"),
        world.state().display()
    );
    let mut script = world.program("script");
    script.args(["-qefc", &line, "screen"]).current_dir(world.dir());
    let mut down = script.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    let screen = || fs::read_to_string(world.dir().join("screen")).unwrap_or_default();
    until_true("it asks", || screen().contains("Type yes"));

    let failed = world.pids()["local-0"];
    kill(failed);
    until_true("the failure is seen", || !world.events_of("failure", "local-0").is_empty());

    down.stdin.as_ref().unwrap().write_all(b"yes\n").unwrap();
    assert_eq!(code(ended(&mut down)), 0, "{}", screen());
    assert_eq!(account.machines().len(), 0);
}

#[test]
fn up_does_not_succeed_while_a_group_cannot_be_listed() {
    let (world, account) = running();
    account.set("refuse", "list-owned");
    world.write_raw(&fs::read_to_string(world.file()).unwrap().replace("86391", "86392"));

    let done = world.expect(75, &["up", "FILE", "--yes", "--timeout", "5s"]);
    assert!(!done.err.contains("converged: "), "{done:?}");
}
