//! A plan needs a fresh listing of the providers that it changes, and a removal needs one afterwards.

use std::fs;

use super::account::{Account, DOWN, UP, file};
use crate::support::world::{World, code, ended, group, until_true};

/// Two nodes of `gpu` in a cloud that is listed only on demand, and the local group `local`.
fn running() -> (World, Account) {
    let cloud = file("account", "gpu").replace("period_ms = 300", "period_ms = 600000");
    let local = group("local", 1, r#"["sleep", "86391"]"#);
    let world = World::new(&format!("confirm = \"manual\"\n{cloud}{local}"));
    let account = Account::new(&world, "account");
    world.expect(0, &UP);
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
        world.expect(0, &["scale", "local=2", "--file", "FILE", "--dry-run"]);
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
    let (world, account) = running();
    account.set("partial", "");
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
    for (fault, words) in [("refuse", &DOWN[..]), ("stall", &scale("gpu=0")[..])] {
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
