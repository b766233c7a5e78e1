//! A provider's report of success counts only once an inspection agrees.

use driver::{StartMode, view::Edit};
use reconciler_core::{
    checkpoint::StepMark, desired::NodeSpec, effect::CommandKind, observed::StageName, time::Millis,
};

use crate::support::{
    test_env::TestEnv,
    world::{Fault, ListingMode, WorldState},
};

/// The marks of all steps of one kind, oldest first.
fn marks(env: &TestEnv, kind: CommandKind) -> Vec<StepMark> {
    let rows = env.journal().steps(100).unwrap().into_iter().rev();
    rows.filter(|row| row.command == kind).map(|row| row.checkpoint.unwrap().mark).collect()
}

#[test]
fn success_without_effect_is_not_verified() {
    use CommandKind::{CancelBootstrap, CreateLease, DestroyLease, StartBootstrap};
    for kind in [CreateLease, StartBootstrap, CancelBootstrap, DestroyLease] {
        let env = TestEnv::new(1);
        env.world.script(kind, None, 1, Fault::FalseSuccess);
        let run = env.up(&[("web", 1)]);
        assert_eq!(env.world.with(|state| state.running()), ["web-0"], "{kind:?}");
        run.edit(&Edit::Down);
        run.until("the node is gone", |view| view.nodes.is_empty());
        run.stop();
        let expected = [StepMark::AcceptedWithoutEffect, StepMark::Verified];
        assert_eq!(marks(&env, kind), expected, "{kind:?}");
        assert!(env.world.with(|state| state.leases.is_empty()), "{kind:?}");
    }
}

#[test]
fn unconfirmed_lease_is_kept_and_verified_later() {
    let env = TestEnv::new(1);
    env.world.block(CommandKind::CreateLease);
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 1)]));

    // A listing would confirm the lease too. The plan needed one, so they fail only from here on.
    env.world.with(|state| (state.inspect_fails, state.listing) = (true, ListingMode::Failing));
    run.until("a listing has failed", |view| {
        view.providers.iter().any(|one| one.trouble.is_some())
    });
    env.world.open();
    run.until("the lease is known", |view| view.nodes.iter().any(|node| node.lease.is_some()));
    assert!(!marks(&env, CommandKind::CreateLease).contains(&StepMark::Verified));
    env.world.with(|state| (state.inspect_fails, state.listing) = (false, ListingMode::Accurate));
    run.converged();
    run.stop();
    assert_eq!(marks(&env, CommandKind::CreateLease), [StepMark::Verified]);
}

#[test]
fn workload_that_ends_unnoticed_while_it_settles_is_never_ready() {
    let mut env = TestEnv::new(1);
    (env.policy.settle, env.policy.restart.attempts) = (Millis::new(1), 1);
    env.listing_period = std::time::Duration::from_hours(1);
    env.world.with(|state| state.watched = false);
    env.world.block(CommandKind::BootstrapConvergenceObserved);
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 1)]));
    let ends = |state: &WorldState| state.count(CommandKind::BootstrapConvergenceObserved) == 1;
    env.world.until("the settle time ends", ends);
    env.world.exit("web-0", 3);
    env.world.open();
    run.until("the exit is noticed", |view| !view.holds.is_empty());
    let events = run.view().events;
    assert!(events.iter().any(|event| event.text.contains("exited with status 3")));
    assert!(!events.iter().any(|event| event.text.contains(StageName::HandedOff.as_str())));
    run.stop();
}

#[test]
fn provider_that_never_reports_workloads_still_converges() {
    let env = TestEnv::new(1);
    env.world.with(|state| state.hides_workloads = true);
    let run = env.up(&[("web", 1)]);
    run.edit(&Edit::Down);
    run.until("the node is gone", |view| view.nodes.is_empty());
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn provider_that_never_reports_workloads_still_updates() {
    let mut env = TestEnv::new(2);
    env.policy.update.observation = Millis::new(50);
    env.world.with(|state| state.hides_workloads = true);
    let run = env.up(&[("web", 2)]);

    let shape = env.shape(&[("web", 2)]);
    let group = shape.groups().next().unwrap();
    let mut spec = NodeSpec::clone(&group.spec);
    spec.boot.command.push("--new".to_owned());
    let shape = Box::new(shape.with_specs([(group.group.clone(), spec.into())]));
    run.edit(&Edit::File { shape, digest: "new".to_owned() });
    run.converged();
    run.stop();
    env.world.assert_invariants();
}
