//! A provider's report of success counts only once an inspection agrees.

use driver::{StartMode, view::Edit};
use reconciler_core::{
    checkpoint::StepMark, effect::CommandKind, observed::StageName, time::Millis,
};

use crate::{
    stand::Stand,
    world::{Act, Land},
};

/// The marks of all steps of one kind, oldest first.
fn marks(stand: &Stand, kind: CommandKind) -> Vec<StepMark> {
    let rows = stand.journal().steps(100).unwrap().into_iter().rev();
    rows.filter(|row| row.command == kind).map(|row| row.checkpoint.unwrap().mark).collect()
}

#[test]
fn a_success_without_effect_is_not_verified() {
    use CommandKind::{CancelBootstrap, CreateLease, DestroyLease, StartBootstrap};
    for kind in [CreateLease, StartBootstrap, CancelBootstrap, DestroyLease] {
        let stand = Stand::new(1);
        stand.world.script(kind, None, 1, Act::Pretend);
        let run = stand.up(&[("web", 1)]);
        assert_eq!(stand.world.with(|land| land.running()), ["web-0"], "{kind:?}");
        run.edit(&Edit::Down);
        run.until("the node is gone", |view| view.nodes.is_empty());
        run.stop();
        let expected = [StepMark::AcceptedWithoutEffect, StepMark::Verified];
        assert_eq!(marks(&stand, kind), expected, "{kind:?}");
        assert!(stand.world.with(|land| land.leases.is_empty()), "{kind:?}");
    }
}

#[test]
fn an_unconfirmed_lease_is_kept_and_verified_later() {
    let stand = Stand::new(1);
    stand.world.with(|land| land.blind = true);
    let run = stand.drive(StartMode::Driving);
    run.edit(&stand.declare(&[("web", 1)]));
    run.until("the lease is known", |view| view.nodes.iter().any(|node| node.lease.is_some()));
    assert!(!marks(&stand, CommandKind::CreateLease).contains(&StepMark::Verified));
    stand.world.with(|land| land.blind = false);
    run.converged();
    run.stop();
    assert_eq!(marks(&stand, CommandKind::CreateLease), [StepMark::Verified]);
}

#[test]
fn a_workload_that_ends_unnoticed_while_it_settles_is_never_ready() {
    let mut stand = Stand::new(1);
    (stand.policy.settle, stand.policy.restart.attempts) = (Millis::new(1), 1);
    stand.listing_period = std::time::Duration::from_hours(1);
    stand.world.with(|land| land.watched = false);
    stand.world.block(CommandKind::BootstrapConvergenceObserved);
    let run = stand.drive(StartMode::Driving);
    run.edit(&stand.declare(&[("web", 1)]));
    let ends = |land: &Land| land.count(CommandKind::BootstrapConvergenceObserved) == 1;
    stand.world.until("the settle time ends", ends);
    stand.world.exit("web-0", 3);
    stand.world.open();
    run.until("the exit is noticed", |view| !view.holds.is_empty());
    let events = run.view().events;
    assert!(events.iter().any(|event| event.text.contains("exited with status 3")));
    assert!(!events.iter().any(|event| event.text.contains(StageName::HandedOff.as_str())));
    run.stop();
}

#[test]
fn a_provider_that_never_reports_workloads_still_converges() {
    let stand = Stand::new(1);
    stand.world.with(|land| land.hides_workloads = true);
    let run = stand.up(&[("web", 1)]);
    run.edit(&Edit::Down);
    run.until("the node is gone", |view| view.nodes.is_empty());
    run.stop();
    stand.world.lawful();
}
