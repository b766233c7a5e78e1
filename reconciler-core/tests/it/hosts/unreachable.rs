//! An unreachable host is unknown, not gone.

use reconciler_core::{
    desired::{ClusterShape, DesiredRunState, Policy, SiteMark},
    observed::ClusterState,
    problem::is_isolated,
    reconcile::{WaitCode, decide},
    redact::Redacted,
    time::Millis,
};

use super::fleet::{Fleet, on_hosts};
use crate::support::builders::{T0, group, node_spec, powered, provider};

const SPREAD: [&str; 3] = ["a:web-0", "b:web-1", "c:web-2"];

fn stateless() -> ClusterShape {
    on_hosts(3, &Policy::default(), false)
}

fn replacing(shape: ClusterShape) -> ClusterShape {
    let mut settings = shape.run_settings().clone();
    settings.replace_after.insert(provider(), Millis::from_secs(100));
    shape.with_run_settings(settings)
}

fn waits(fleet: &Fleet, why: &str) {
    assert_eq!(fleet.outlook(), (vec![format!("waiting for unreachable host {why}")], true));
    let pass = decide(&fleet.state, &fleet.shape, fleet.now);
    let waits: Vec<_> = pass.waits.iter().collect();
    let (slot, _, wait) = waits[0];
    assert_eq!(wait.code(), WaitCode::Host);
    let blockers = pass.explain(slot, &fleet.state, &fleet.shape, fleet.now).blockers;
    assert_eq!(blockers[0].way_out.as_deref(), Some("levelhead host list"));
}

#[test]
fn nodes_are_kept_while_work_goes_on_elsewhere() {
    let mut fleet = Fleet::new(stateless());
    fleet.cut(&["a"]);
    fleet.scale(5);
    assert_eq!(fleet.placed(), ["a:web-0", "b:web-1", "b:web-3", "c:web-2", "c:web-4"]);
    fleet.reshape(fleet.shape.with_specs([(group("web"), node_spec("v2").into())]));
    fleet.run(400);
    assert_eq!(["web-0", "web-1", "web-4"].map(|slot| fleet.attempt(slot)), [1, 2, 2]);
    waits(&fleet, "a");

    fleet.cut(&[]);
    assert!(fleet.is_converged(), "{:?}", fleet.outlook());
    assert_eq!((fleet.attempt("web-0"), fleet.placed().len()), (2, 5));
}

#[test]
fn update_spares_the_last_reachable_node() {
    let mut fleet = Fleet::new(stateless());
    fleet.cut(&["a", "b"]);
    fleet.reshape(fleet.shape.with_specs([(group("web"), node_spec("v2").into())]));
    assert_eq!(fleet.attempt("web-2"), 1);
}

/// `count` nodes. Host `a` is unreachable, and an operator has since stopped `web-0` on it.
fn with_stopped_node_cut_off(count: u32) -> Fleet {
    let mut fleet = Fleet::new(on_hosts(count, &Policy::default(), false));
    fleet.cut(&["a"]);
    fleet.reshape(powered(&fleet.shape, "web", |power| power.switched_slot(0, true, count)));
    fleet
}

/// Runs towards `shape` for two minutes, and returns the fewest nodes that were ready.
fn least_ready(fleet: &mut Fleet, shape: ClusterShape) -> Option<u32> {
    fleet.shape = shape;
    let ready = (0..120).map(|_| {
        fleet.run(1);
        fleet.state.group(&group("web")).map_or(0, |web| web.ready())
    });
    ready.min()
}

#[test]
fn stopped_node_on_an_unreachable_host_does_not_block_a_restart() {
    let mut fleet = with_stopped_node_cut_off(3);
    let restarted = powered(&fleet.shape, "web", DesiredRunState::restarted);
    assert_eq!(least_ready(&mut fleet, restarted), Some(1));
    let rounds: Vec<_> = fleet.records().iter().map(|record| record.round).collect();
    assert_eq!(rounds, [0, 1, 1]);
}

#[test]
fn stopped_node_on_an_unreachable_host_does_not_widen_an_update() {
    let mut fleet = with_stopped_node_cut_off(6);
    let updated = fleet.shape.with_specs([(group("web"), node_spec("v2").into())]);
    assert_eq!(least_ready(&mut fleet, updated), Some(3));
}

#[test]
fn outdated_node_on_an_unreachable_host_does_not_block_a_restart_in_a_held_update() {
    let mut fleet = Fleet::new(stateless());
    fleet.cut(&["a"]);
    fleet.reshape(fleet.shape.with_specs([(group("web"), node_spec("v2").into())]));
    fleet.fail_update();
    fleet.reshape(powered(&fleet.shape, "web", DesiredRunState::restarted));
    let rounds: Vec<_> = fleet.records().iter().map(|record| record.round).collect();
    assert_eq!(rounds, [0, 1, 1]);
}

#[test]
fn replace_after_counts_across_drivers_and_old_copies_are_stopped() {
    let mut fleet = Fleet::new(replacing(stateless()));
    fleet.cut(&["a"]);
    assert_eq!(fleet.placed(), SPREAD);
    assert!(!fleet.outlook().1, "the wait ends by itself");
    fleet.restart();
    fleet.cut(&["a"]);
    assert!(fleet.is_converged(), "{:?}", fleet.outlook());
    assert_eq!(fleet.placed(), ["a:web-0", "b:web-0", "b:web-1", "c:web-2"]);

    fleet.restart();
    fleet.cut(&[]);
    assert!(fleet.is_converged(), "{:?}", fleet.outlook());
    assert_eq!(fleet.placed(), ["b:web-0", "b:web-1", "c:web-2"]);
}

#[test]
fn nothing_is_replaced_on_old_news_or_without_another_host() {
    let mut fleet = Fleet::new(replacing(stateless()));
    fleet.cut(&["a"]);
    fleet.restart();
    fleet.run(200);
    fleet.cut(&["a", "b", "c"]);
    fleet.run(200);
    fleet.cut(&[]);
    assert!(fleet.is_converged());
    assert!(fleet.records().iter().all(|record| record.attempt.ordinal.get() == 1));
}

#[test]
fn node_with_data_moves_only_once_its_data_is_abandoned() {
    let mut fleet = Fleet::new(replacing(on_hosts(3, &Policy::default(), true)));
    fleet.cut(&["a"]);
    fleet.reshape(fleet.shape.with_site_mark(&provider(), "a", Some(SiteMark::Draining)));
    assert_eq!(fleet.placed(), SPREAD);
    waits(&fleet, "a, which has its data");

    // Scaling down and up again must not start a second writer either.
    fleet.scale(0);
    fleet.scale(1);
    assert_eq!(fleet.placed(), ["a:web-0"]);
    fleet.reshape(fleet.shape.with_site_mark(&provider(), "a", Some(SiteMark::Abandoned)));
    assert_eq!(fleet.placed(), ["a:web-0", "b:web-0"]);
    fleet.cut(&[]);
    assert_eq!(fleet.placed(), ["b:web-0"]);
}

#[test]
fn removed_slot_is_remembered_until_its_host_returns_or_is_forgotten() {
    let mut fleet = Fleet::new(stateless());
    fleet.cut(&["b", "c"]);
    fleet.scale(0);
    assert_eq!(fleet.placed(), ["b:web-1", "c:web-2"]);
    fleet.restart();
    fleet.cut(&["c"]);
    assert_eq!(fleet.placed(), ["c:web-2"]);
    waits(&fleet, "c, to stop its old copy there");

    assert_eq!(fleet.state.forget_site(&provider(), "c", fleet.now).len(), 1);
    fleet.run(3);
    assert!(fleet.is_converged() && fleet.records().is_empty());
}

#[test]
fn interrupted_create_is_placed_again_and_its_lease_is_found_later() {
    let mut fleet = Fleet::new(stateless());
    fleet.scale(2);
    fleet.breaks = Some("c");
    fleet.scale(3);
    assert!(fleet.is_converged(), "{:?}", fleet.outlook());
    assert_eq!(fleet.placed(), ["a:web-0", "a:web-2", "b:web-1", "c:web-2"]);
    fleet.cut(&[]);
    assert_eq!(fleet.placed(), ["a:web-0", "a:web-2", "b:web-1"]);
}

#[test]
fn job_that_is_lost_with_its_host_has_used_an_attempt() {
    let job = Policy { kind: reconciler_core::desired::GroupKind::Job, ..Policy::default() };
    let mut fleet = Fleet::new(stateless());
    fleet.reshape(replacing(on_hosts(3, &job, false)));
    fleet.cut(&["a"]);
    fleet.run(200);
    let failed: Vec<_> = fleet.records().iter().map(|record| record.failed_attempts()).collect();
    assert_eq!(failed, [Some(1), Some(0), Some(0)]);
}

#[test]
fn a_driver_that_reaches_at_most_one_of_three_hosts_is_isolated() {
    let shape = on_hosts(1, &Policy::default(), false);
    for (lost, expected) in [("", false), ("a", false), ("ab", true), ("abc", true), ("ax", false)]
    {
        let mut state = ClusterState::default();
        let sites = lost.chars().map(|host| (host.to_string(), Redacted::default())).collect();
        state.fold_sites(&provider(), sites, T0);
        assert_eq!(is_isolated(&state, &shape), expected, "{lost}");
    }
}
