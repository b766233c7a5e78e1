//! Every kind of drift, with its severity, expected and observed values, reason and order.

use reconciler_core::{
    desired::{ClusterShape, NodeSpec, Policy, RunNodeGroupSpec},
    drift::{Drift, DriftKind, Repair, Severity, classify, refusals},
    effect::{CommandKind, FailureClass, Listing, OwnedLease},
    fold::Fact,
    hold::{Hold, HoldCode},
    id::{Fence, Generation, Uuid},
    observed::{ClusterState, Endpoint, NodeRecord, NodeStage, Remains, StageName},
    redact::Redacted,
    time::Timestamp,
};

use crate::support::{
    builders::{
        FENCE, RUN, T0, ambiguity, at, failure, group, in_stage, lease, member, node_spec, of,
        owned, powered, provider, shape, shape_with, stage, state,
    },
    world::GRACE,
};

/// A drift's kind, expected value and observed value.
type Summary<'a> = (DriftKind, &'a str, &'a str);

/// A state with a complete listing that matches the records.
fn observed_state(records: impl IntoIterator<Item = NodeRecord>) -> ClusterState {
    let mut state = state(records);
    let leases = state.groups().flat_map(|(_, group)| group.records()).filter_map(|record| {
        let id = record.stage.lease()?.id.to_string();
        Some(owned(&record.slot.to_string(), record.attempt, &id))
    });
    let listing = Listing::Complete(leases.collect());
    list(&mut state, listing, T0);
    state
}

fn list(state: &mut ClusterState, listing: Listing, now: Timestamp) {
    let (provider, grace) = (provider(), GRACE);
    let fact = Fact::Listed { provider, listing, asked_at: now, grace, fence: FENCE };
    let _logged_once = state.fold(fact, now);
}

fn one_node(stage: NodeStage) -> (ClusterShape, NodeRecord) {
    let shape = shape(&[("web", 1)]);
    let record = in_stage(&shape, "web-0", stage);
    (shape, record)
}

/// The drifts of `web-0`.
fn of_slot(drifts: &[Drift]) -> Vec<Summary<'_>> {
    let own = drifts.iter().filter(|drift| drift.subject.to_string() == "web-0");
    own.map(|drift| (drift.kind, drift.expected.as_str(), drift.found.as_str())).collect()
}

fn kinds(drifts: &[Drift]) -> Vec<DriftKind> {
    drifts.iter().map(|drift| drift.kind).collect()
}

#[test]
fn converged_and_observed_run_has_no_drift() {
    let (shape, record) = one_node(stage(StageName::Dormant));
    assert_eq!(classify(&observed_state([record]), &shape, Some(FENCE)), []);
}

#[test]
fn missing_node_is_reported_for_its_slot_and_its_group() {
    let shape = shape(&[("web", 1)]);
    let drifts = classify(&observed_state([]), &shape, None);
    assert_eq!(kinds(&drifts), [DriftKind::Replicas, DriftKind::Missing]);
    assert_eq!(of_slot(&drifts), [(DriftKind::Missing, "a node", "no record")]);
    assert!(drifts.iter().all(|drift| drift.repair == Repair::Driver));
}

#[test]
fn each_non_running_stage_has_its_drift_kind() {
    let waiting = |name| one_node(stage(name));
    let failed = |class| {
        let remains = Remains::Lease { lease: lease("l-1") };
        one_node(NodeStage::Failed { failure: failure(class), remains })
    };
    let table: Vec<((ClusterShape, NodeRecord), &[Summary<'_>])> = vec![
        (waiting(StageName::New), &[(DriftKind::Missing, "a node", "stage new, no lease")]),
        (
            waiting(StageName::LeaseRequested),
            &[(DriftKind::Missing, "a node", "stage lease-requested, no lease")],
        ),
        (
            waiting(StageName::LeaseCreated),
            &[(DriftKind::Created, "a running workload", "lease l-1 without one")],
        ),
        (
            waiting(StageName::EndpointKnown),
            &[(DriftKind::Created, "a running workload", "lease l-1 without one")],
        ),
        (waiting(StageName::BootstrapRunning), &[]),
        (waiting(StageName::Destroyed), &[(DriftKind::Missing, "a node", "no node")]),
        (failed(FailureClass::Workload), &[(DriftKind::Exited, "a running node", "it broke")]),
        (failed(FailureClass::TimedOut), &[(DriftKind::Failed, "a running node", "it broke")]),
    ];
    for ((shape, record), want) in table {
        let drifts = classify(&observed_state([record]), &shape, None);
        assert_eq!(of_slot(&drifts), want);
    }
    assert_eq!(DriftKind::Failed.severity(), Severity::Error);
    assert_eq!(DriftKind::Exited.severity(), Severity::Warning);
}

#[test]
fn held_failure_needs_an_operator_and_names_the_command() {
    let (shape, mut record) =
        one_node(NodeStage::Destroyed { at: T0, failure: Some(failure(FailureClass::Workload)) });
    let text = Redacted::new("5 failures in a row");
    record.hold = Some(Box::new(Hold { code: HoldCode::CrashLoop, text, since: T0 }));
    let drifts = classify(&observed_state([record]), &shape, None);
    let drift = drifts.iter().find(|d| d.kind == DriftKind::Missing).expect("a drift");
    assert_eq!((drift.severity, drift.repair), (Severity::Error, Repair::Person));
    assert_eq!(drift.way_out().as_deref(), Some("levelhead release web-0"));
    assert_eq!(drift.found, "no node; last failure: it broke");
}

#[test]
fn hold_is_reported_exactly_once() {
    let hold =
        || Some(Hold { code: HoldCode::CrashLoop, text: Redacted::new("5 failures"), since: T0 });
    let (shape, mut serving) = one_node(stage(StageName::Dormant));
    serving.hold = hold().map(Box::new);
    let drifts = classify(&observed_state([serving]), &shape, None);
    let want = (DriftKind::Failed, "no hold", "hold restart.crash-loop");
    assert_eq!(of_slot(&drifts), [want]);
    assert_eq!(drifts[0].repair, Repair::Person);
    let (shape, mut created) = one_node(stage(StageName::EndpointKnown));
    created.hold = hold().map(Box::new);
    let drifts = classify(&observed_state([created]), &shape, None);
    assert_eq!(kinds(&drifts), [DriftKind::Created]);
}

#[test]
fn node_missing_from_a_listing_is_reported() {
    let (shape, record) = one_node(stage(StageName::Dormant));
    let mut state = observed_state([record]);
    list(&mut state, Listing::Complete(Vec::new()), at(GRACE.get()));
    let drifts = classify(&state, &shape, None);
    let want = (DriftKind::ReportedMissing, "lease l-1", "a complete listing without it");
    assert_eq!(of_slot(&drifts), [want]);
}

/// A group with one node of `spec`.
fn wanted(spec: NodeSpec) -> ClusterShape {
    let group = RunNodeGroupSpec::new(group("web"), 1, spec, Policy::default());
    let name = "demo".parse().expect("a run name");
    ClusterShape::new(name, RUN, Generation::new(2), [group]).expect("a shape")
}

/// Ports are shown as a set difference.
#[test]
fn revision_drift_shows_what_differs() {
    let mut present = node_spec("v1");
    present.boot.ports = vec!["admin".to_owned(), "http".to_owned()];
    present.boot.env.insert("PASSPHRASE".to_owned(), "hunter2".to_owned());
    let born = wanted(present.clone());
    let mut next = present;
    next.shape.image = Some("v2".to_owned());
    next.boot.ports = vec!["http".to_owned(), "metrics".to_owned()];
    next.boot.env.insert("PASSPHRASE".to_owned(), "hunter3".to_owned());
    next.shape.gpus = Some(1);
    let ports = ["admin", "http", "metrics"].map(|name| (name.to_owned(), 80));
    let endpoint = Endpoint { host: "h".into(), ports: std::sync::Arc::new(ports.into()) };
    let record = in_stage(
        &born,
        "web-0",
        NodeStage::Dormant { lease: lease("l-1"), endpoint, member: member(), completed: None },
    );
    let drifts = classify(&observed_state([record]), &wanted(next), None);
    let want = [
        (DriftKind::Image, "v2", "v1"),
        (DriftKind::Ports, "metrics", "admin"),
        (DriftKind::Revision, "the declared spec", "different gpus, env"),
    ];
    assert_eq!(of_slot(&drifts), want);
    let text = format!("{drifts:?}");
    assert!(!text.contains("hunter"), "variable values are not shown: {text}");
}

#[test]
fn unpublished_port_is_reported() {
    let mut spec = node_spec("v1");
    spec.boot.ports = vec!["http".to_owned()];
    let shape = wanted(spec);
    let record = in_stage(&shape, "web-0", stage(StageName::Dormant));
    let drifts = classify(&observed_state([record]), &shape, None);
    assert_eq!(of_slot(&drifts), [(DriftKind::Ports, "http", "no others")]);
}

#[test]
fn outdated_policy_is_informational() {
    let (_, record) = one_node(stage(StageName::Dormant));
    let other = Policy { max_lost_per_pass: Some(7), ..Policy::default() };
    let drifts =
        classify(&observed_state([record]), &shape_with(2, &[("web", 1, "v1")], &other), None);
    assert_eq!(kinds(&drifts), [DriftKind::Policy]);
    assert_eq!(drifts[0].severity, Severity::Info);
}

#[test]
fn surplus_node_and_unknown_outcome_are_reported() {
    let (shape, mut record) = one_node(stage(StageName::Dormant));
    record.ambiguity = Some(Box::new(ambiguity(CommandKind::StartBootstrap, T0)));
    let drifts = classify(&observed_state([record]), &shape.emptied(), None);
    let want = [
        (DriftKind::Unwanted, "no node", "a record in stage dormant"),
        (DriftKind::OutcomeUnknown, "a known outcome", "no response after starting the workload"),
    ];
    assert_eq!(of_slot(&drifts), want);
}

#[test]
fn unobserved_or_partly_listed_provider_is_reported() {
    let (shape, record) = one_node(stage(StageName::Dormant));
    let never = classify(&state([record.clone()]), &shape, None);
    assert_eq!(kinds(&never), [DriftKind::Unobserved]);
    let converged =
        |state: &ClusterState| reconciler_core::reconcile::standing(state, &shape).converged;
    let mut state = observed_state([record]);
    assert!(converged(&state));
    list(&mut state, Listing::Unknown(Redacted::new("status 503")), at(1));
    let blind = classify(&state, &shape, None);
    assert_eq!(kinds(&blind), [DriftKind::Unobserved]);
    assert_eq!((blind[0].found.as_str(), blind[0].repair), ("status 503", Repair::Person));
    assert!(!converged(&state), "an unobserved run is not converged");
    list(&mut state, Listing::Partial(Vec::new(), Redacted::new("page 2 of 3")), at(2));
    assert_eq!(kinds(&classify(&state, &shape, None)), [DriftKind::PartlyObserved]);
    assert!(converged(&state));
}

/// One `web` node and one extra lease.
fn with_orphan(orphan: impl FnOnce(&NodeRecord) -> OwnedLease) -> (ClusterShape, ClusterState) {
    let (shape, record) = one_node(stage(StageName::Dormant));
    let mut state = observed_state([record]);
    let record = of(&state, "web-0");
    let leases = vec![owned("web-0", record.attempt, "l-1"), orphan(&record)];
    list(&mut state, Listing::Complete(leases), at(1));
    (shape, state)
}

#[test]
fn orphan_is_reported_and_left_alone() {
    let other = |record: &NodeRecord| OwnedLease {
        attempt: Uuid::from_bytes([9; 16]),
        ..owned("web-0", record.attempt, "l-9")
    };
    let (shape, state) = with_orphan(other);
    let drifts = classify(&state, &shape, Some(FENCE));
    assert_eq!(kinds(&drifts), [DriftKind::Replicas, DriftKind::Unmanaged]);
    assert_eq!(drifts[1].repair, Repair::Person);
    assert_eq!(refusals(&state, Some(FENCE)), []);
}

#[test]
fn ambiguous_identity_state_or_fence_blocks_and_names_a_command() {
    let twin = |record: &NodeRecord| owned("web-0", record.attempt, "l-2");
    let (shape, state) = with_orphan(twin);
    let mut drifts = classify(&state, &shape, Some(FENCE));
    drifts.retain(|drift| drift.repair == Repair::Refused);
    assert_eq!(kinds(&drifts), [DriftKind::DuplicateIdentity]);
    assert!(drifts[0].found.contains("l-1 and l-2"), "{}", drifts[0].found);
    assert_eq!(drifts[0].way_out().as_deref(), Some("levelhead explain web-0"));
    let newer = |record: &NodeRecord| OwnedLease {
        attempt: Uuid::from_bytes([9; 16]),
        fence: Fence::new(FENCE.get() + 1),
        ..owned("web-0", record.attempt, "l-9")
    };
    let (_, state) = with_orphan(newer);
    let (at_group, fence) = refusals(&state, Some(FENCE)).remove(0);
    assert_eq!((at_group, fence.kind), (group("web"), DriftKind::Fence));
    assert_eq!(fence.way_out().as_deref(), Some("levelhead status"), "there is no hold to release");
    assert_eq!(fence.detail(), "desired=fence 3 at most;observed=fake holds l-9, fence 4");
    for (code, kind) in [
        (HoldCode::Unrecognised, DriftKind::UnknownState),
        (HoldCode::NewerFence, DriftKind::Fence),
        (HoldCode::DuplicateIdentity, DriftKind::DuplicateIdentity),
    ] {
        let (shape, mut record) = one_node(stage(StageName::Failed));
        record.hold = Some(Box::new(Hold { code, text: Redacted::new("held"), since: T0 }));
        let state = crate::support::builders::state([record]);
        let drifts = classify(&state, &shape, None);
        assert_eq!(of_slot(&drifts).len(), 1, "no other drift is derived from the record");
        assert_eq!(drifts.last().map(|drift| drift.kind), Some(kind));
        let way_out = drifts.last().and_then(Drift::way_out).expect("a command");
        assert!(["levelhead release web-0", "levelhead explain web-0"].contains(&way_out.as_str()));
        assert_eq!(refusals(&state, None).len(), 1);
    }
}

/// A single lease that is listed twice is not.
#[test]
fn two_orphans_of_one_attempt_are_a_duplicate_identity() {
    let shape = shape(&[("web", 1)]);
    let of = |id: &str| OwnedLease {
        attempt: Uuid::from_bytes([9; 16]),
        ..owned("web-0", in_stage(&shape, "web-0", NodeStage::New).attempt, id)
    };
    for (leases, want) in [
        (vec![of("a"), of("a")], vec![DriftKind::Unmanaged]),
        (vec![of("a"), of("b")], vec![DriftKind::DuplicateIdentity; 2]),
    ] {
        let mut state = state([]);
        list(&mut state, Listing::Complete(leases), at(1));
        let drifts = classify(&state, &shape, Some(FENCE));
        let found = drifts.iter().map(|drift| drift.kind);
        let found: Vec<_> = found.filter(|kind| want.contains(kind)).collect();
        assert_eq!(found, want);
    }
}

#[test]
fn drift_order_does_not_depend_on_fact_order() {
    let shape = shape(&[("db", 2), ("web", 12)]);
    let record = |text: &str, name| in_stage(&shape, text, stage(name));
    let mut records = vec![
        record("web-10", StageName::Failed),
        record("web-2", StageName::New),
        record("db-0", StageName::EndpointKnown),
    ];
    let straight = classify(&state(records.clone()), &shape, None);
    records.reverse();
    assert_eq!(classify(&state(records), &shape, None), straight);
    assert!(straight.is_sorted_by(|a, b| a.subject <= b.subject));
    let slots: Vec<String> = straight.iter().map(|drift| drift.subject.to_string()).collect();
    let position_of = |slot: &str| slots.iter().position(|s| s == slot);
    assert!(position_of("web-2") < position_of("web-10"), "slots are ordered as numbers");
    for drift in &straight {
        assert!(!drift.reason.is_empty() && !drift.expected.is_empty() && !drift.found.is_empty());
        assert!(drift.to_string().contains(drift.kind.as_str()));
    }
}

/// Drift that needs an operator is never merely informational.
#[test]
fn each_drift_kind_has_a_unique_name() {
    let mut texts: Vec<&str> = DriftKind::ALL.iter().map(|kind| kind.as_str()).collect();
    texts.sort_unstable();
    texts.dedup();
    assert_eq!(texts.len(), DriftKind::ALL.len());
    assert!(DriftKind::ALL.is_sorted());
    for severity in [Severity::Info, Severity::Warning, Severity::Error, Severity::Blocker] {
        let json = serde_json::to_string(&severity).expect("a severity serializes");
        assert_eq!(json, format!("\"{}\"", severity.as_str()));
    }
    for kind in DriftKind::ALL {
        assert!(kind.repair() == Repair::Driver || kind.severity() > Severity::Info, "{kind:?}");
        let json = serde_json::to_string(&kind).expect("a kind serializes");
        assert_eq!(json, format!("\"{}\"", kind.as_str()), "JSON and `as_str` agree");
    }
}

#[test]
fn stopped_node_drifts_only_if_it_still_runs() {
    let shape = shape(&[("web", 2)]);
    let off = powered(&shape, "web", |power| power.switched(true));
    let stopped = [StageName::EndpointKnown, StageName::New];
    let stopped = ["web-0", "web-1"].iter().zip(stopped);
    let stopped = observed_state(stopped.map(|(slot, name)| in_stage(&off, slot, stage(name))));
    assert_eq!(kinds(&classify(&stopped, &off, Some(FENCE))), []);
    let runs =
        observed_state(["web-0", "web-1"].map(|s| in_stage(&off, s, stage(StageName::Dormant))));
    let drifts = classify(&runs, &off, Some(FENCE));
    assert_eq!(of_slot(&drifts), [(DriftKind::Policy, "no workload", "a running workload")]);
    let restarted = powered(&shape, "web", reconciler_core::desired::DesiredRunState::restarted);
    let drifts = classify(&runs, &restarted, Some(FENCE));
    let asked = (DriftKind::Policy, "a restarted workload", "a running workload");
    assert_eq!(of_slot(&drifts), [asked]);
}

#[test]
fn detail_keeps_the_wording_of_release_0_1() {
    let (shape, record) = one_node(NodeStage::Destroyed { at: T0, failure: None });
    let drifts = classify(&observed_state([record]), &shape, None);
    let missing = drifts.iter().find(|drift| drift.kind == DriftKind::Missing).unwrap();
    assert_eq!(missing.found, "no node");
    assert_eq!(missing.detail(), "desired=a node;observed=nothing");
}
