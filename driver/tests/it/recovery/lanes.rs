//! A new driver continues an open operation as the lane of its checkpoint says.

use driver::{
    Driver, StartMode, start,
    view::{Edit, RecoveryVerb},
};
use reconciler_core::{
    effect::{CommandKind, FailureClass},
    hold::HoldCode,
    id::OperationId,
};

use crate::support::{
    test_env::{Run, TestEnv, counts, eventually},
    world::Fault,
};

/// Leaves an operation open in which `web-0` is ready, and `web-1` has yet to be started. Inspections then fail.
fn interrupted() -> TestEnv {
    let mut env = TestEnv::new(2);
    env.policy.restart.attempts = 1000;
    let refused = Fault::Fail(FailureClass::Unavailable);
    env.world.script(CommandKind::LookupEndpoint, Some("web-1"), 1000, refused);
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 2)]));
    run.until("web-0 is ready", |view| view.ready == 1);
    run.stop();

    env.world.clear_faults();
    env.world.with(|state| state.inspect_fails = true);
    env
}

fn execute(env: &TestEnv, sql: &str) {
    let db = rusqlite::Connection::open(env.paths().journal()).unwrap();
    assert!(db.execute(sql, []).unwrap() > 0, "{sql}");
}

fn set_checkpoint(env: &TestEnv, checkpoint: &str) {
    execute(env, &format!("UPDATE operation SET checkpoint = '{checkpoint}'"));
}

fn calls(env: &TestEnv) -> usize {
    env.world.with(|state| state.calls.len())
}

/// Waits until `web-1` has given up on inspections alone.
fn until_a_person_is_asked(run: &Run) {
    run.until("a person is asked", |view| {
        view.nodes.iter().any(|node| node.reason.contains("levelhead recovery resume 1"))
    });
}

fn resume_events(env: &TestEnv) -> Vec<String> {
    let db = rusqlite::Connection::open(env.paths().journal()).unwrap();
    let mut query = db.prepare("SELECT subject FROM event WHERE kind = 'resume'").unwrap();
    query.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect()
}

#[test]
fn safe_hold_changes_nothing_until_an_inspection_answers() {
    let env = interrupted();
    set_checkpoint(&env, "web-0:context-stale");
    let before = calls(&env);

    // A driver that dies meanwhile leaves the hold to the next one.
    let run = env.drive(StartMode::Driving);
    until_a_person_is_asked(&run);
    run.kill();
    let run = env.drive(StartMode::Driving);
    until_a_person_is_asked(&run);
    assert_eq!(calls(&env), before);

    env.world.with(|state| state.inspect_fails = false);
    run.until("both are ready", |view| view.ready == 2);
    run.stop();
    assert!(resume_events(&env).contains(&"group/web".to_owned()));
    env.world.assert_invariants();
}

#[test]
fn a_person_can_resume_or_remove_what_no_inspection_settles() {
    let resume = Edit::Recover { operation: OperationId::new(1), verb: RecoveryVerb::Resume };
    for edit in [resume, counts(&[("web", 0)])] {
        let env = interrupted();
        set_checkpoint(&env, "web-0:context-stale");
        let before = calls(&env);
        let run = env.drive(StartMode::Driving);
        until_a_person_is_asked(&run);
        run.edit(&edit);
        env.world.until("the operation goes on", |state| state.calls.len() > before);
        run.kill();
    }
}

#[test]
fn reobserve_delays_only_its_own_slot() {
    let env = interrupted();
    set_checkpoint(&env, "web-0:effect-pending");
    let before = calls(&env);
    let run = env.drive(StartMode::Driving);
    env.world.until("web-1 goes on", |state| state.calls.len() > before);
    run.kill();
}

#[test]
fn an_irreversible_effect_holds_the_group_for_a_person() {
    let env = interrupted();
    env.world.with(|state| state.inspect_fails = false);
    set_checkpoint(&env, "web-0:irreversible-effect-safe-hold");
    let run = env.drive(StartMode::Driving);
    run.until("the group is held", |view| {
        view.holds.iter().any(|hold| hold.code == HoldCode::IrreversibleHook)
    });
    run.kill();
}

fn with_other_options(mut options: driver::Options) -> Driver {
    for provider in options.providers.values_mut() {
        provider.options.insert("region".to_owned(), "west".into());
    }
    start(options).unwrap()
}

#[test]
fn other_capabilities_cause_an_inspection_and_an_event() {
    let env = interrupted();
    let before = calls(&env);
    let run = env.drive_custom(with_other_options);
    until_a_person_is_asked(&run);
    assert_eq!(calls(&env), before);
    eventually("the event is written", || resume_events(&env) == ["provider/fake"]);

    env.world.with(|state| state.inspect_fails = false);
    run.until("both are ready", |view| view.ready == 2);
    run.stop();
    let run = env.drive_custom(with_other_options);
    run.converged();
    run.stop();
    assert_eq!(resume_events(&env), ["provider/fake"], "the new digest is journaled");
}

#[test]
fn a_missing_capability_digest_counts_as_equal() {
    let env = interrupted();
    execute(&env, "DELETE FROM ledger");
    let before = calls(&env);
    let run = env.drive_custom(with_other_options);
    env.world.until("web-1 goes on", |state| state.calls.len() > before);
    run.kill();
    assert!(resume_events(&env).is_empty());
}
