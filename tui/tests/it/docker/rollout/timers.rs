//! Update timers are neither reset nor shortened when the driver is killed.

use std::collections::BTreeMap;

use rustix::process::Signal;
use serde_json::Value;

use crate::{
    docker::support::fleet::{Fleet, sleepers},
    support::world::{node, until},
};

/// The timestamps that `explain` shows for a slot.
fn times(fleet: &Fleet, slot: &str) -> BTreeMap<String, u64> {
    let reported = fleet.world.json(&["explain", slot, "--file", "FILE"]);
    let facts = reported[0]["facts"].as_array().unwrap().clone();
    let time = |fact: Value| Some((fact["name"].as_str()?.to_owned(), fact["at"].as_u64()?));
    facts.into_iter().filter_map(time).collect()
}

/// Waits until a replacement attempt of `slot` is in its stable interval. Returns when it became
/// ready and when it will be stable.
fn until_stabilizing(fleet: &Fleet, slot: &str) -> (u64, u64) {
    until(&format!("{slot} proves itself"), || {
        let attempt = node(&fleet.world.status(), slot)["attempt"].as_u64()?;
        let times = times(fleet, slot);
        let both = times.get("ready since").zip(times.get("stable at"));
        both.filter(|_| attempt > 1).map(|(since, at)| (*since, *at))
    })
}

/// The interval ends at the time recorded at its start, although three drivers are killed during
/// it.
#[test]
fn stable_interval_survives_killed_drivers() {
    const STABLE: u64 = 20_000;
    let file = sleepers(2).replace("\"30m\"", "\"20s\"") + "update = { max_surge = 1 }\n";
    let Some(mut fleet) = Fleet::new(&file) else { return };
    fleet.world.drive();
    fleet.world.until_state("converged");
    let old = fleet.node("web-0").id;
    fleet.world.write(&file.replace("3600", "3601"));
    let (since, at) = until_stabilizing(&fleet, "web-0");
    assert_eq!(at - since, STABLE);
    let id = fleet.until_replaced("web-0", &old).id;
    for _ in 0..3 {
        fleet.world.end_driver(Signal::KILL);
        fleet.world.drive();
        assert_eq!(
            until_stabilizing(&fleet, "web-0"),
            (since, at),
            "the recorded times are unchanged"
        );
    }
    // Any delay past the deadline depends on load. The unchanged deadline shows that the interval
    // started only once.
    let stable_at = until("it is stable", || {
        let view = fleet.world.status();
        let one = node(&view, "web-0");
        (one["stage"] == "dormant").then(|| one["since"].as_u64().unwrap())
    });
    assert!(stable_at >= at, "{} ms too early", at - stable_at);
    fleet.world.until_state("converged");
    assert_eq!(fleet.node("web-0").id, id, "the same one");
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// The same candidate is promoted after the observation period, although the driver that saw it
/// become ready was killed.
#[test]
fn observation_period_survives_killed_drivers() {
    const OBSERVED: u64 = 8_000;
    let file = sleepers(1) + "update = { max_surge = 1, observation = \"8s\" }\n";
    let Some(mut fleet) = Fleet::new(&file) else { return };
    fleet.world.drive();
    fleet.world.until_state("converged");
    let old = fleet.node("web-0").id;
    fleet.world.write(&file.replace("3600", "3601"));
    let candidate = until("a candidate serves", || {
        let view = fleet.world.status();
        let serves = node(&view, "web-0")["second"]["stage"] == "handed-off";
        let both = fleet.nodes().remove("web-0").filter(|both| serves && both.len() == 2)?;
        both.into_iter().map(|one| one.id).find(|id| *id != old)
    });
    fleet.world.until_written();
    let seen = driver::system_clock()().as_millis();
    for _ in 0..2 {
        fleet.world.end_driver(Signal::KILL);
        fleet.world.drive();
    }
    assert_eq!(fleet.until_replaced("web-0", &old).id, candidate, "the same one took over");
    let view = fleet.world.until_state("converged");
    let one = node(&view, "web-0");
    let ready = one["since"].as_u64().unwrap();
    assert_eq!((&one["attempt"], &one["stage"]), (&2.into(), &"handed-off".into()), "{view}");
    let reported = fleet.world.events_of("stage", "web-0");
    let over = reported.iter().find_map(|event| {
        let took = event["text"].as_str()?.contains("replaced attempt");
        event["at"].as_u64().filter(|_| took)
    });
    let over = over.unwrap_or_else(|| panic!("{reported:?}"));
    assert!(over >= ready + OBSERVED, "it took over after {} ms", over - ready);
    assert!(ready <= seen, "a later driver restarted the timer");
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}
