//! `doctor --provider` leaves no billed machine behind, and rents none against the run's limits.

use std::process::Child;

use rustix::process::Signal;
use serde_json::json;

use super::support::{KEY, SLEEPS, Vast, set_key, shows};
use crate::support::world::{World, code, ended, send, until_true};

/// Starts a test, and returns while its first machine boots.
fn start_test(vast: &Vast, world: &World) -> Child {
    vast.order(&json!({"boot": [600]}));
    let doctor = world.spawn("doctor", &["doctor", "--provider", "vast"]);
    until_true("a machine is rented", || !vast.live().is_empty());
    doctor
}

#[test]
fn interrupted_test_loses_its_machine() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    vast.write(&world, "", &format!("{SLEEPS}\ncount = 0"));
    let mut doctor = start_test(&vast, &world);
    send(&doctor, Signal::INT);
    assert_eq!(code(ended(&mut doctor)), 130);
    assert!(vast.live().is_empty());
    shows(&world, 0, "events", "did not finish");

    world.drive();
    let mut doctor = start_test(&vast, &world);
    shows(&world, 69, "doctor --provider vast", "has not ended");
    shows(&world, 0, "down --yes", "converged");
    assert!(vast.live().is_empty());
    assert_eq!(code(ended(&mut doctor)), 69);
}

#[test]
fn killed_test_is_shown_until_down_has_destroyed_its_machine() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    vast.write(&world, "", SLEEPS);
    let mut doctor = start_test(&vast, &world);
    send(&doctor, Signal::KILL);
    ended(&mut doctor);
    shows(&world, 0, "status", "doctor's test of vast");

    // Only the journal still knows the provider.
    world.write("[group.idle]\ncount = 0\nboot.command = [\"true\"]\n");
    set_key(&world, "a-revoked-key");
    shows(&world, 72, "down --yes", "cannot destroy its nodes");
    assert_eq!(vast.live().len(), 1);
    set_key(&world, KEY);
    shows(&world, 0, "down --yes", "converged");
    assert!(vast.live().is_empty());
    assert!(world.status()["provider_tests"].is_null());
}

#[test]
fn refused_test_rents_nothing_and_leaves_no_record() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    for (limit, reason) in [
        ("[budget]\nmax_per_hour = 1.5", "could cost $2.00/h"),
        ("[[guardrail]]\ndeny = [\"create\"]\nreason = \"frozen\"", "frozen"),
    ] {
        vast.write(&world, "", &format!("{SLEEPS}\n{limit}"));
        shows(&world, 71, "doctor --provider vast", reason);
    }
    vast.write(&world, "", SLEEPS);
    set_key(&world, "a-revoked-key");
    shows(&world, 69, "doctor --provider vast", "FAILED   create_gives_a_lease");
    assert!(vast.instances().is_empty());
    assert!(world.status()["provider_tests"].is_null());
}
