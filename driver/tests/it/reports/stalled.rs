//! An effect that three tries do not resolve holds its slot, and cleanup continues under that hold.

use driver::{StartMode, view::Edit};
use reconciler_core::{
    effect::{CommandKind, FailureClass},
    hold::HoldCode,
    time::Millis,
};

use super::support::held;
use crate::{
    stand::{Run, Stand},
    world::{Act, Land},
};

/// A run whose retries are far enough apart for the state between them to be published.
fn stand() -> Stand {
    let mut stand = Stand::new(1);
    (stand.policy.restart.initial, stand.policy.restart.cap) = (Millis::new(20), Millis::new(50));
    stand
}

/// A driver whose only node is held, because its start timed out and `hide` keeps inspections from settling that.
fn ambiguous_start(hide: fn(&mut Land, bool)) -> (Stand, Run) {
    let stand = stand();
    stand.world.block(CommandKind::LookupEndpoint);
    stand.world.script(CommandKind::StartBootstrap, None, 1, Act::Doubt { done: true });
    let run = stand.drive(StartMode::Driving);
    run.edit(&stand.declare(&[("web", 1)]));
    stand.world.until("the lease exists", |land| land.count(CommandKind::LookupEndpoint) == 1);
    stand.world.with(|land| hide(land, true));
    stand.world.open();
    let text = held(&run, "web-0", HoldCode::Implausible);
    assert!(text.contains("StartBootstrap is still unknown after 3 inspections"), "{text}");
    (stand, run)
}

const HIDES: [fn(&mut Land, bool); 2] =
    [|land, hides| land.blind = hides, |land, hides| land.hides_workloads = hides];

#[test]
fn an_ambiguous_effect_is_held_until_an_inspection_settles_it() {
    for hide in HIDES {
        let (stand, run) = ambiguous_start(hide);
        stand.world.with(|land| hide(land, false));
        run.converged();
        assert_eq!(stand.world.with(|land| land.count(CommandKind::StartBootstrap)), 1);
        run.stop();
        stand.world.lawful();
    }
}

#[test]
fn the_lease_of_an_ambiguous_effect_is_still_destroyed() {
    for hide in HIDES {
        let (stand, run) = ambiguous_start(hide);
        run.edit(&Edit::Down);
        stand.world.until("the lease is gone", |land| land.leases.is_empty());
        stand.world.with(|land| hide(land, false));
        run.converged();
        run.stop();
        let steps = stand.journal().steps(100).unwrap();
        assert!(steps.iter().all(|step| step.finished_at.is_some()), "{steps:#?}");
        stand.world.lawful();
    }
}

#[test]
fn a_destroy_that_keeps_failing_is_held_and_still_retried() {
    let unavailable = Act::Fail(FailureClass::Unavailable);
    let lost = Act::Doubt { done: false };
    for (act, blind) in
        [(unavailable, false), (Act::Pretend, false), (lost.clone(), false), (lost, true)]
    {
        let stand = stand();
        let run = stand.up(&[("web", 1)]);
        stand.world.with(|land| land.blind = blind);
        stand.world.script(CommandKind::DestroyLease, None, usize::MAX, act);
        run.edit(&Edit::Down);
        held(&run, "web-0", HoldCode::CleanupRefused);
        run.stop();

        let run = stand.drive(StartMode::Driving);
        let sent = stand.world.with(|land| land.count(CommandKind::DestroyLease));
        stand.world.until("it is retried", |land| land.count(CommandKind::DestroyLease) > sent + 1);
        stand.world.with(|land| land.blind = false);
        stand.world.heal();
        run.converged();
        assert!(stand.world.with(|land| land.leases.is_empty()));
        run.stop();
        stand.world.lawful();
    }
}

#[test]
fn two_failed_destroys_hold_nothing() {
    let stand = stand();
    let run = stand.up(&[("web", 1)]);
    stand.world.script(CommandKind::DestroyLease, None, 2, Act::Fail(FailureClass::Unavailable));
    run.edit(&Edit::Down);
    run.until("the node is gone", |view| view.nodes.is_empty());
    assert!(run.view().events.iter().all(|event| event.kind != "hold"));
    run.stop();
}
