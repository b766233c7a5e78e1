//! A lease with an attempt's identity but a different revision is not adopted.

use reconciler_core::{
    drift::classify,
    effect::{CommandKind, LeaseRevision, Listing, OwnedLease, WorkloadState},
    fixture::{parse, print},
    fold::Fact,
    observed::{ClusterState, NodeRecord, NodeStage, StageName},
    reconcile::{Rule, reconcile},
    time::Millis,
};

use crate::support::builders::{
    FENCE, RUN, ambiguity, at, catalogue, group, in_stage, inspected, node_spec, of, owned,
    present, provider, shape, stage, state,
};

/// Revisions that a provider may report when `v1` is desired, and whether each is adopted.
fn rows() -> [(Option<LeaseRevision>, bool); 4] {
    let [same, other] = ["v1", "v2"].map(|image| node_spec(image).revision());
    let unversioned = format!("0-{other}").parse().expect("a digest of another version");
    [
        (Some(LeaseRevision::new(same)), true),
        (None, true),
        (Some(unversioned), true),
        (Some(LeaseRevision::new(other)), false),
    ]
}

fn record(stage: NodeStage) -> NodeRecord {
    in_stage(&shape(&[("web", 1)]), "web-0", stage)
}

fn list(state: &mut ClusterState, like: &NodeRecord, revision: Option<LeaseRevision>) {
    list_one(state, OwnedLease { revision, ..owned("web-0", like.attempt, "l-1") });
}

fn list_one(state: &mut ClusterState, lease: OwnedLease) {
    let listing = Listing::Complete(vec![lease]);
    let (provider, grace, asked_at) = (provider(), Millis::from_secs(60), at(10));
    let _logged =
        state.fold(Fact::Listed { provider, listing, asked_at, grace, fence: FENCE }, at(10));
}

fn inserted(mut state: ClusterState) -> ClusterState {
    for (slot, transition) in reconcile(&state, &shape(&[("web", 1)]), at(20)).take_transitions() {
        let _folded = state.fold(Fact::Decided { slot, transition }, at(20));
    }
    state
}

/// Whether the record has the lease. Otherwise the lease is an orphan.
fn is_adopted(state: &ClusterState) -> bool {
    let has = of(state, "web-0").stage.lease().is_some();
    assert_eq!(state.group(&group("web")).expect("the group").strays(), u32::from(!has));
    has
}

#[test]
fn new_record_waits_for_an_orphan_of_another_revision() {
    let shape = shape(&[("web", 1)]);
    let empty = || state([]);
    for (revision, adopted) in rows() {
        let mut state = empty();
        list(&mut state, &of(&inserted(empty()), "web-0"), revision);
        let drifts = classify(&state, &shape, None);
        let mentions = |words| drifts.iter().any(|drift| drift.reason.contains(words));
        assert_eq!(
            (mentions("will be adopted"), mentions("another revision")),
            (adopted, !adopted)
        );
        let state = inserted(state);
        assert_eq!(is_adopted(&state), adopted, "{revision:?}");
        let plan = reconcile(&state, &shape, at(30));
        let waits = plan.reasons.iter().any(|(_, why)| matches!(why.rung, Rule::Occupied(..)));
        assert_eq!((waits, plan.is_empty()), (!adopted, !adopted), "{plan:?}");
    }
}

/// This holds for listings and inspections, even after an ambiguous create.
#[test]
fn attempt_without_a_lease_does_not_adopt_another_revision() {
    let mut doubted = record(NodeStage::LeaseRequested);
    doubted.ambiguity = Some(Box::new(ambiguity(CommandKind::CreateLease, at(20))));
    for record in [record(NodeStage::New), doubted] {
        for (revision, adopted) in rows() {
            let mut state = state([record.clone()]);
            list(&mut state, &record, revision);
            assert_eq!(is_adopted(&state), adopted, "{revision:?}");
            let _seen =
                inspected(&mut state, "web-0", present("l-1", WorkloadState::Absent), at(20));
            assert_eq!(is_adopted(&state), adopted, "{revision:?}");
        }
    }
}

#[test]
fn known_lease_is_kept_whatever_revision_is_listed() {
    let record = record(stage(StageName::Dormant));
    for (revision, _) in rows() {
        let mut state = state([record.clone()]);
        list(&mut state, &record, revision);
        assert!(is_adopted(&state) && reconcile(&state, &shape(&[("web", 1)]), at(20)).is_empty());
    }
}

/// A bare digest has the first version.
#[test]
fn lease_revision_round_trips_with_its_version() {
    for (revision, _) in rows() {
        let mut state = state([]);
        list(&mut state, &record(NodeStage::New), revision);
        let read =
            parse(&print(&state, &catalogue(), RUN), &catalogue()).expect("the shape deserializes");
        let orphans = read.group(&group("web")).expect("the group").orphans();
        assert!(orphans.map(|(_, one)| one.revision).eq([revision]));
        let json = serde_json::to_string(&revision).expect("it serializes");
        assert_eq!(serde_json::from_str(&json).ok(), Some(revision));
    }
    let digest = node_spec("v1").revision();
    let read = |text: String| text.parse::<LeaseRevision>().ok().map(String::from);
    assert_eq!(read(format!("1-{digest}")), Some(digest.to_string()));
    assert_eq!([format!("x-{digest}"), "1-x".to_owned()].map(read), [None, None]);
}

#[test]
fn orphan_of_another_revision_does_not_hide_the_real_lease() {
    let revision = Some(LeaseRevision::new(node_spec("v2").revision()));
    for (name, shown) in [(StageName::New, "l-1"), (StageName::Dormant, "l-2")] {
        let record = record(stage(name));
        let orphan = OwnedLease { revision, ..owned("web-0", record.attempt, "l-2") };
        let mut state = state([record]);
        list_one(&mut state, orphan);
        let _seen = inspected(&mut state, "web-0", present(shown, WorkloadState::Unknown), at(20));
        assert_eq!(of(&state, "web-0").stage.lease().map(|lease| lease.id.as_str()), Some("l-1"));
    }
}

/// Two providers may share a backend, but a stale lease from a migration is not the node's.
#[test]
fn listing_of_another_provider_never_changes_a_record() {
    let other = Some(LeaseRevision::new(node_spec("v2").revision()));
    for (name, revision, orphans) in [
        (StageName::New, None, 1),
        (StageName::LeaseRequested, None, 0),
        (StageName::Dormant, None, 0),
        (StageName::Dormant, other, 1),
    ] {
        let record = record(stage(name));
        let (lease, workload) = (owned("web-0", record.attempt, "l-1"), WorkloadState::Absent);
        let listing = Listing::Complete(vec![OwnedLease { revision, workload, ..lease }]);
        let (provider, grace) = ("other".parse().expect("a name"), Millis::from_secs(60));
        let mut state = state([record.clone()]);
        let fact = Fact::Listed { provider, listing, asked_at: at(10), grace, fence: FENCE };
        let _logged = state.fold(fact, at(10));
        assert_eq!(of(&state, "web-0").stage, record.stage);
        assert_eq!(state.group(&group("web")).expect("the group").strays(), orphans, "{name:?}");
    }
}
