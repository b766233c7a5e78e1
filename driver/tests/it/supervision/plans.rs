//! Plan and apply: dry runs write nothing, a confirmed plan is applied as shown and only once, and
//! planning never blocks other work.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use driver::{
    Consent, Offline, StartMode,
    view::{Edit, PlanView, RefusalKind, RunState},
};

use crate::support::test_env::{TestEnv, counts, eventually, source};
use crate::support::updates::{update_env, with_command};

/// Plans without a driver and without the lock.
fn dry_run(env: &TestEnv, edit: &Edit) -> PlanView {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let offline = Offline::open(&env.paths()).unwrap();
    runtime.block_on(offline.plan(&env.options(StartMode::Waiting), edit)).unwrap()
}

#[test]
fn modified_saved_plan_is_refused() {
    let env = TestEnv::new(7);
    let plan = dry_run(&env, &env.declare(&[("db", 1), ("web", 3)]));
    assert_eq!(plan.check().map_err(|error| error.to_string()), Ok(()));
    let saved = serde_json::to_string(&plan).unwrap();
    let read: PlanView = serde_json::from_str(&saved).unwrap();
    assert_eq!((read.check().is_ok(), &read), (true, &plan));
    for (from, to) in [
        ("\"key\":\"web-1", "\"key\":\"web-2"),
        ("\"inverse\":\"DestroyLease\"", "\"inverse\":null"),
        ("\"timeout_ms\":1", "\"timeout_ms\":9"),
        ("\"requires\":\"new", "\"requires\":\"dormant"),
        ("\"wave\":0", "\"wave\":1"),
        ("\"parallelism\":", "\"parallelism\":1"),
        ("\"slot\":\"web-1\",\"action\"", "\"slot\":\"web-2\",\"action\""),
        ("\"serial\":", "\"serial\":1"),
    ] {
        let edited: PlanView = serde_json::from_str(&saved.replacen(from, to, 1)).unwrap();
        assert_ne!(edited, plan, "the plan contains {from}");
        assert!(edited.check().is_err(), "{from} became {to}");
    }
}

#[test]
fn dry_run_writes_nothing_and_its_hash_is_accepted() {
    let env = TestEnv::new(3);
    let edit = env.declare(&[("web", 2)]);
    let first = dry_run(&env, &edit);
    assert!(!env.paths().dir().exists(), "a dry run made a state directory");
    let run = env.drive(StartMode::Waiting);
    run.apply(&edit, first.hash).unwrap();
    run.converged();
    run.stop();

    let bytes = env.bytes();
    let (edit, calls) = (counts(&[("web", 3)]), env.world.with(|state| state.calls.len()));
    let second = dry_run(&env, &edit);
    assert_eq!((second.create, second.unchanged), (1, 2));
    assert!(env.bytes() == bytes, "a dry run wrote to the journal");
    assert_eq!(env.world.with(|state| state.calls.len()), calls);
    let run = env.drive(StartMode::Waiting);
    assert_eq!(run.plan(&edit).unwrap().hash, second.hash);
    run.apply(&edit, second.hash).unwrap();
    run.converged();
    assert_eq!(run.view().ready, 3);
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn waiting_driver_only_observes() {
    let env = TestEnv::new(2);
    env.up(&[("web", 2)]).stop();
    env.world.exit("web-0", 1);
    let calls = env.world.with(|state| state.calls.len());
    let run = env.drive(StartMode::Waiting);
    run.until("the exit is noticed", |view| view.ready == 1);
    let listings = env.world.with(|state| state.listings);
    env.world.until("more listings", |state| state.listings >= listings + 3);
    assert_eq!(env.world.with(|state| state.calls.len()), calls);
    let plan = run.plan(&Edit::None).unwrap();
    assert_eq!(plan.repair, 1);
    run.apply(&Edit::None, plan.hash).unwrap();
    run.converged();
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn plan_can_be_applied_only_once() {
    let env = TestEnv::new(3);
    let run = env.drive(StartMode::Driving);
    let edit = env.declare(&[("web", 3)]);
    let plan = run.plan(&edit).unwrap();
    run.apply(&edit, plan.hash).unwrap();
    for _ in 0..2 {
        let refusal = run.apply(&edit, plan.hash).unwrap_err();
        assert_eq!(refusal.kind, RefusalKind::Stale);
        assert!(refusal.message.contains("confirmed before"), "{refusal:?}");
    }
    run.converged();
    run.stop();
    let run = env.drive(StartMode::Driving);
    let refusal = run.apply(&edit, plan.hash).unwrap_err();
    assert!(refusal.message.contains("confirmed before"), "{refusal:?}");
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn plan_is_stale_once_the_nodes_change() {
    let env = TestEnv::new(3);
    env.up(&[("web", 2)]).stop();
    let edit = counts(&[("web", 3)]);
    let plan = dry_run(&env, &edit);
    env.world.exit("web-0", 1);
    let run = env.drive(StartMode::Waiting);
    let (bytes, calls) = (run.view().generation, env.world.with(|state| state.calls.len()));
    let refusal = run.apply(&edit, plan.hash).unwrap_err();
    assert_eq!(refusal.kind, RefusalKind::Stale);
    assert!(!refusal.moved.is_empty() && refusal.hint.is_some(), "{refusal:?}");
    assert_eq!(run.view().generation, bytes);
    assert_eq!(env.world.with(|state| state.calls.len()), calls);

    let plan = run.plan(&edit).unwrap();
    run.apply(&edit, plan.hash).unwrap();
    run.converged();
    run.stop();
    env.world.assert_invariants();
}

/// With consent, the edit is planned again and confirmed between two passes, and the response
/// contains the new plan.
#[test]
fn consent_covers_node_changes_but_not_a_new_generation() {
    let env = TestEnv::new(3);
    let run = env.up(&[("web", 2)]);
    let edit = counts(&[("web", 3)]);
    let plan = run.plan(&edit).unwrap();
    env.world.exit("web-0", 1);
    run.until("a node is replaced", |view| view.nodes.iter().any(|node| node.attempt == 2));
    assert_eq!(run.apply(&edit, plan.hash).unwrap_err().kind, RefusalKind::Stale);
    let accept =
        |edit: &Edit, consent| run.block(run.handle.accept(edit.clone(), consent, source()));
    let consent = Consent::since(plan.hash, plan.base);
    let accepted = accept(&edit, consent).unwrap();
    let instead = accepted.plan.expect("another plan than the one that was shown");
    assert_ne!(instead.hash, plan.hash);
    assert_eq!((accepted.generation, instead.target), (plan.target, plan.target));
    run.converged();
    assert_eq!(run.view().ready, 3);

    let refused = accept(&counts(&[("web", 1)]), consent).unwrap_err();
    assert_eq!(refused.kind, RefusalKind::Stale);
    let plan = run.plan(&Edit::Down).unwrap();
    let exact = accept(&Edit::Down, Consent::since(plan.hash, plan.base)).unwrap();
    assert_eq!(exact.plan, None, "an unchanged plan is not returned");
    run.converged();
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn empty_plan_opens_no_operation() {
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 2)]);
    let view = run.view();
    let written = || env.journal().passes(1).unwrap().first().is_some_and(|p| p.pass == view.pass);
    eventually("the last pass is written", written);
    assert!(env.journal().operations(10).unwrap().iter().all(|o| o.closed_at.is_some()));
    let (bytes, calls) = (env.bytes(), env.world.with(|state| state.calls.len()));
    for edit in [Edit::None, counts(&[("web", 2)]), env.declare(&[("web", 2)])] {
        let plan = run.plan(&edit).unwrap();
        assert!(plan.empty && plan.steps.is_empty(), "{plan:?}");
        assert_eq!(run.apply(&edit, plan.hash).unwrap(), view.generation);
    }
    assert_eq!(run.view().state, RunState::Converged);
    assert_eq!(env.world.with(|state| state.calls.len()), calls);
    assert!(env.bytes() == bytes, "an empty plan was journaled");
    run.stop();
    env.world.assert_invariants();
}

/// The listing period is an hour, so a result that waited for the next listing would time out.
#[test]
fn plan_requests_do_not_delay_reconciliation() {
    let mut env = TestEnv::new(12);
    env.listing_period = Duration::from_hours(1);
    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 12)]));
    let running = Arc::new(AtomicBool::new(true));
    let clients: Vec<_> = (0..2)
        .map(|_| {
            let (handle, running) = (run.handle.clone(), Arc::clone(&running));
            std::thread::spawn(move || {
                let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
                while running.load(Ordering::SeqCst) {
                    runtime.block_on(handle.plan(Edit::None)).unwrap();
                }
            })
        })
        .collect();
    run.converged();
    run.edit(&counts(&[("web", 1)]));
    run.converged();
    running.store(false, Ordering::SeqCst);
    for client in clients {
        client.join().unwrap();
    }
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn a_crash_in_another_group_keeps_a_plan_valid() {
    let env = TestEnv::new(4);
    env.up(&[("mailer", 1), ("web", 2)]).stop();
    let edit = counts(&[("web", 3)]);
    let saved = dry_run(&env, &edit);

    env.world.exit("mailer-0", 1);
    let present = dry_run(&env, &edit);
    assert_eq!((present.repair, present.hash), (1, saved.hash));
    present.check().unwrap();
    assert!(saved.is_shown_as(&present));
    let mut edited = saved.clone();
    edited.groups[1].changes[0].why = "nothing happens".to_owned();
    assert!(!edited.is_shown_as(&present));

    let run = env.drive(StartMode::Waiting);
    run.apply(&edit, saved.hash).unwrap();
    run.converged();
    assert!(run.apply(&edit, saved.hash).unwrap_err().message.contains("confirmed before"));
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn a_refusal_names_the_node_or_the_key_that_has_changed() {
    let env = update_env();
    let run = env.up(&[("web", 2)]);
    let hash = run.plan(&with_command(&env, "second")).unwrap().hash;
    let moved = run.apply(&with_command(&env, "third"), hash).unwrap_err().moved;
    assert_eq!(moved, [r#"group.web.boot.command is now ["third"], not ["second"]"#]);

    let edit = counts(&[("web", 1)]);
    let hash = run.plan(&edit).unwrap().hash;
    env.world.exit("web-0", 1);
    run.until("a node is replaced", |view| view.nodes[0].attempt == 2 && view.ready == 2);
    assert_eq!(run.apply(&edit, hash).unwrap_err().moved, ["web-0 was replaced"]);
    run.stop();
}
