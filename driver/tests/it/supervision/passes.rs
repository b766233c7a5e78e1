//! Reconciliation passes: the declared shape is reached, a converged run costs nothing, and slow
//! calls block nothing else.

use checkpoint::model::operation::{OperationRow, OperationStatus, Outcome};
use reconciler_core::{
    checkpoint::StepMark,
    effect::CommandKind,
    observed::{NodeStage, StageName},
};

use crate::support::{
    slow_journal::WriteGate,
    test_env::{TestEnv, counts, eventually},
    world::Fault,
};

#[test]
fn declared_shape_is_reached() {
    let env = TestEnv::new(5);
    let run = env.up(&[("db", 2), ("web", 3)]);
    let slots = ["db-0", "db-1", "web-0", "web-1", "web-2"];
    env.world.with(|state| {
        assert_eq!(state.running(), slots);
        for kind in [
            CommandKind::CreateLease,
            CommandKind::LookupEndpoint,
            CommandKind::StartBootstrap,
            CommandKind::BootstrapConvergenceObserved,
        ] {
            assert_eq!(state.count(kind), 5, "{kind:?}");
        }
    });
    assert_eq!(run.view().ready, 5);
    eventually("the operations are closed", || {
        let operations = env.journal().operations(10).unwrap();
        let done = OperationStatus::Closed(Outcome::Succeeded);
        operations.len() == 2 && operations.iter().all(|row| row.status == done)
    });
    run.stop();
    env.world.assert_invariants();
}

/// `World::enter` checks at every effect, in every test, that its step is journaled as pending.
/// This test adds that each step ends as verified.
#[test]
fn intent_is_journaled_before_every_effect() {
    let env = TestEnv::new(3);
    let run = env.up(&[("web", 3)]);
    run.edit(&counts(&[("web", 1)]));
    run.converged();
    let calls = env.world.with(|state| state.calls.len());
    assert_eq!(calls, 3 * 4 + 2 * 2);
    eventually("every step is verified", || {
        let steps = env.journal().steps(100).unwrap();
        let verified = |mark: &StepMark| *mark == StepMark::Verified;
        steps.len() == calls
            && steps.iter().all(|row| row.checkpoint.as_ref().is_ok_and(|c| verified(&c.mark)))
    });
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn steps_run_between_the_open_and_close_of_their_operation() {
    let env = TestEnv::new(3);
    let run = env.up(&[("db", 1), ("web", 2)]);
    let closed = |row: &OperationRow| row.closed_at.is_some();
    eventually("the operations are closed", || {
        let operations = env.journal().operations(10).unwrap();
        operations.len() == 2 && operations.iter().all(closed)
    });
    let journal = env.journal();
    for row in journal.operations(10).unwrap() {
        let found = journal.operation(row.id).unwrap().unwrap();
        assert!(!found.steps.is_empty());
        for step in found.steps {
            let order =
                [Some(row.opened_at), Some(step.started_at), step.finished_at, row.closed_at];
            assert!(order.iter().all(Option::is_some) && order.is_sorted(), "{order:?}");
        }
    }
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn converged_run_causes_no_pass_and_no_write() {
    let env = TestEnv::new(4);
    let run = env.up(&[("web", 4)]);
    eventually("the journal knows that all are dormant", || {
        let records = env.journal().recovered().unwrap().records;
        records.len() == 4 && records.iter().all(|r| matches!(r.stage, NodeStage::Dormant { .. }))
    });
    let (bytes, pass) = (env.bytes(), run.view().pass);
    let (calls, listings) = env.world.with(|state| (state.calls.len(), state.listings));
    for round in 1..=4 {
        env.world.until("more listings", |state| state.listings >= listings + 2 * round);
        assert!(run.plan(&driver::view::Edit::None).unwrap().empty);
    }
    assert_eq!(run.view().pass, pass);
    assert_eq!(env.world.with(|state| state.calls.len()), calls);
    assert!(env.bytes() == bytes, "the journal was written");
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn parallelism_limits_effects_in_flight() {
    let mut env = TestEnv::new(8);
    env.parallelism = 3;
    env.world.script(CommandKind::CreateLease, None, 100, Fault::Block);
    let run = env.drive(driver::StartMode::Driving);
    run.edit(&env.declare(&[("web", 8)]));
    env.world.until("three are in flight", |state| state.busy.len() == 3);
    let listings = env.world.with(|state| state.listings);
    env.world.until("more listings", |state| state.listings >= listings + 3);
    assert_eq!(env.world.with(|state| state.calls.len()), 3);
    env.world.clear_faults();
    run.converged();
    assert_eq!(env.world.with(|state| state.busiest), 3);
    run.stop();
    env.world.assert_invariants();
}

/// A pass lasts until its intents are on disk. Events in the meantime are handled afterwards.
#[test]
fn no_pass_starts_while_one_waits_for_the_journal() {
    let (env, gate) = (TestEnv::new(2), WriteGate::default());
    let run = env.drive_custom(|options| gate.driver(options));
    run.edit(&env.declare(&[("web", 2)]));
    run.converged();
    gate.close();
    env.world.exit("web-0", 1);
    eventually("a pass waits for the journal", || gate.held_intents() > 0);
    env.world.exit("web-1", 1);
    let listings = env.world.with(|state| state.listings);
    env.world.until("the event loop has run", |state| state.listings >= listings + 3);
    let held_intents = gate.held_intents();
    gate.open();
    assert_eq!(held_intents, 1);
    env.world.until("both run again", |state| state.running().len() == 2);
    run.converged();
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn blocked_call_delays_no_other_node() {
    let env = TestEnv::new(4);
    env.world.script(CommandKind::CreateLease, Some("web-0"), 1, Fault::Block);
    let run = env.drive(driver::StartMode::Driving);
    run.edit(&env.declare(&[("web", 3)]));
    run.until("the others are ready", |view| view.ready == 2);
    assert_eq!(run.node("web-0").stage, StageName::LeaseRequested);
    run.edit(&counts(&[("web", 4)]));
    run.until("a later one is ready as well", |view| view.ready == 3);
    env.world.clear_faults();
    run.converged();
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn blocked_provider_delays_no_other_provider() {
    let mut env = TestEnv::new(10);
    env.provider_names = vec!["bad", "good"];
    env.parallelism = 4;
    for slot in 0..8 {
        env.world.script(CommandKind::CreateLease, Some(&format!("aa-{slot}")), 1, Fault::Block);
    }
    let run = env.drive(driver::StartMode::Driving);
    run.edit(&env.declare(&[("aa", 8), ("zz", 2)]));
    run.until("the other provider's nodes are ready", |view| view.ready == 2);
    env.world.clear_faults();
    run.converged();
    assert!(env.world.with(|state| state.busiest) <= 4);
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn newer_shape_supersedes_effects_in_flight() {
    let env = TestEnv::new(4);
    env.world.script(CommandKind::CreateLease, None, 100, Fault::Block);
    let run = env.drive(driver::StartMode::Driving);
    run.edit(&env.declare(&[("web", 4)]));
    env.world.until("all are in flight", |state| state.busy.len() == 4);
    run.edit(&counts(&[("web", 1)]));
    let operations = env.journal().operations(10).unwrap();
    let (newer, older) = (&operations[0], &operations[1]);
    assert_eq!(older.status, OperationStatus::Closed(Outcome::Interrupted));
    assert_eq!(older.superseded_by, Some(newer.id));
    env.world.clear_faults();
    run.converged();
    env.world.with(|state| {
        assert_eq!(state.running(), ["web-0"]);
        assert_eq!(state.leases.len(), 1);
    });
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn rapid_edits_converge_on_the_last_one() {
    let env = TestEnv::new(6);
    let run = env.drive(driver::StartMode::Driving);
    run.edit(&env.declare(&[("web", 2)]));
    for count in [6, 1, 5, 0, 4, 2, 6, 3] {
        run.edit(&counts(&[("web", count)]));
    }
    run.converged();
    env.world.with(|state| {
        assert_eq!(state.running(), ["web-0", "web-1", "web-2"]);
        assert_eq!(state.leases.len(), 3);
    });
    run.stop();
    env.world.assert_invariants();
}
