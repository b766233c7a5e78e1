//! Drift, mass failures, and upgrades of the driver itself.

use std::sync::Arc;

use checkpoint::{
    model::{
        owner::OwnerClaim,
        record::{RecordWrite, ShapeRow},
    },
    sqlite::Journal,
    store::{Commit, Store as _},
};
use driver::{
    StartMode,
    view::{DriftView, Edit, RefusalKind, RunState, RunView},
};
use reconciler_core::{
    desired::{ClusterShape, revision},
    drift::{DriftKind, Repair},
    hold::HoldCode,
    id::RevisionDigest,
    observed::NodeRecord,
    time::Timestamp,
};

use crate::support::{
    test_env::{Run, TestEnv, counts, eventually, uuid},
    world::ListingMode,
};

fn drift(view: &RunView, kind: DriftKind) -> Option<DriftView> {
    view.drift.iter().find(|drift| drift.kind == kind).cloned()
}

fn effects(env: &TestEnv) -> usize {
    env.world.with(|state| state.calls.len())
}

/// Waits for two more complete listings, and until nothing is due.
fn after_listings(env: &TestEnv, run: &Run) {
    let before = env.world.with(|state| state.listings);
    env.world.until("more listings", |state| state.listings >= before + 3);
    run.until("quiet", |view| view.due.is_none());
}

#[test]
fn duplicate_lease_blocks_plans_of_its_group_until_removed() {
    let env = TestEnv::new(5);
    let run = env.up(&[("db", 1), ("web", 2)]);
    let calls = effects(&env);
    env.world.with(|state| {
        let lease = state.leases.values().find(|l| l.slot.to_string() == "web-0").cloned().unwrap();
        state.leases.insert("a-second-one".to_owned(), lease);
    });
    run.until("it is held", |view| !view.holds.is_empty());
    let view = run.view();
    assert_eq!(
        (view.holds[0].subject.as_str(), view.holds[0].code),
        ("web-0", HoldCode::DuplicateIdentity)
    );
    let reported = drift(&view, DriftKind::DuplicateIdentity).unwrap();
    assert_eq!((reported.subject.as_str(), reported.repair), ("web-0", Repair::Refused));
    assert!(reported.found.contains("a-second-one"), "{}", reported.found);

    let refusal = run.plan(&counts(&[("web", 3)])).unwrap_err();
    assert_eq!(refusal.kind, RefusalKind::Forbidden);
    assert!(refusal.message.contains("web-0: duplicate-identity"), "{}", refusal.message);
    assert_eq!(refusal.hint.as_deref(), Some("levelhead explain web-0"));
    run.plan(&counts(&[("db", 2)])).unwrap();
    assert_eq!(effects(&env), calls, "neither lease is touched");

    env.world.with(|state| state.leases.remove("a-second-one"));
    run.until("the hold ends", |view| view.holds.is_empty() && view.drift.is_empty());
    run.edit(&counts(&[("web", 3)]));
    run.converged();
    run.stop();
}

#[test]
fn unlistable_provider_is_drift_and_prevents_convergence() {
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 2)]);
    assert_eq!(run.view().drift, []);
    env.world.with(|state| state.listing = ListingMode::Failing);
    run.until("the drift is reported", |view| drift(view, DriftKind::Unobserved).is_some());
    assert_eq!(run.view().state, RunState::Converging);
    let plan = run.plan(&Edit::None).unwrap();
    assert_eq!(plan.drift.len(), 1);
    assert!(
        plan.drift[0].line().contains("the backend is unreachable"),
        "{}",
        plan.drift[0].line()
    );
    env.world.with(|state| state.listing = ListingMode::Accurate);
    run.converged();
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn listing_that_wrongly_reports_exits_replaces_nothing() {
    let env = TestEnv::new(10);
    let run = env.up(&[("web", 10)]);
    let calls = effects(&env);
    env.world.with(|state| state.listing = ListingMode::AllExited);
    after_listings(&env, &run);
    env.world.with(|state| state.listing = ListingMode::Accurate);
    run.converged();
    assert_eq!(effects(&env), calls);
    assert!(run.view().nodes.iter().all(|node| node.attempt == 1));
    let held =
        |view: &RunView| view.events.iter().any(|e| e.text.contains("on hold (health.mass)"));
    assert!(held(&run.view()), "{:#?}", run.view().events);
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn mass_exit_confirmed_by_inspection_is_replaced() {
    let env = TestEnv::new(10);
    env.world.with(|state| state.watched = false);
    let run = env.up(&[("web", 10)]);
    for n in 0..7 {
        env.world.exit(&format!("web-{n}"), 1);
    }
    run.until("seven are replaced", |view| {
        let again = view.nodes.iter().filter(|node| node.attempt == 2 && node.ready).count();
        again == 7 && view.holds.is_empty()
    });
    run.converged();
    run.stop();
    env.world.assert_invariants();
}

/// Rewrites the journal as an earlier version would have written it, with other digests and another
/// revision version.
fn downgrade_journal(env: &TestEnv) {
    let claim = OwnerClaim {
        run: uuid(),
        name: "local".parse().unwrap(),
        pid: 1,
        started: Timestamp::ZERO,
        host: "here".to_owned(),
        machine: String::new(),
    };
    let (mut journal, found) = Journal::open(env.paths().dir(), &claim, Box::new(|| {})).unwrap();
    let other = RevisionDigest::of(b"as another version digests it");
    let records = found.records.iter().map(|record| {
        let mut record = NodeRecord::clone(record);
        (record.revision, record.revision_version) = (other, 0);
        RecordWrite::Put(record.into())
    });
    let row = found.shape.clone().unwrap();
    let mut shape = serde_json::to_value(row.shape.as_ref()).unwrap();
    shape["groups"]["web"]["revision"] = other.to_string().into();
    let shape: ClusterShape = serde_json::from_value(shape).unwrap();
    let commit = Commit {
        at: Timestamp::ZERO,
        records: records.collect(),
        shape: Some(ShapeRow { shape: Arc::new(shape), ..row }),
        ..Commit::default()
    };
    let ticket = journal.submit(commit);
    loop {
        match journal.poll() {
            Some(done) if done.ticket == ticket => break drop(done.result.unwrap()),
            Some(_) | None => std::thread::yield_now(),
        }
    }
}

/// The new driver rewrites the digests in its own version. A spec that really changed is still
/// replaced.
#[test]
fn driver_upgrade_replaces_no_node() {
    let mut env = TestEnv::new(3);
    let run = env.up(&[("web", 2)]);
    run.stop();
    let calls = effects(&env);
    downgrade_journal(&env);

    let run = env.drive(StartMode::Driving);
    run.edit(&env.declare(&[("web", 2)]));
    run.converged();
    after_listings(&env, &run);
    assert_eq!(effects(&env), calls, "no node is touched");
    assert!(run.plan(&Edit::None).unwrap().empty);
    eventually("the records are of this version", || {
        let records = env.journal().recovered().unwrap().records;
        records
            .iter()
            .all(|r| r.revision_version == revision::VERSION && r.revision == r.spec.revision())
    });
    run.stop();

    downgrade_journal(&env);
    let run = env.drive(StartMode::Driving);
    env.policy.max_lost_per_pass = Some(2);
    let Edit::File { shape, .. } = env.declare(&[("web", 2)]) else { unreachable!() };
    let mut json = serde_json::to_value(&shape).unwrap();
    json["groups"]["web"]["spec"]["boot"]["command"] = serde_json::json!(["serve", "--new"]);
    let shape = serde_json::from_value(json).unwrap();
    // The driver ignores the client's outdated digest and computes its own.
    run.edit(&Edit::File { shape: Box::new(shape), digest: "new".to_owned() });
    run.until("both are replaced", |view| view.nodes.iter().all(|n| n.attempt == 2 && n.ready));
    run.stop();
    env.world.assert_invariants();
}
