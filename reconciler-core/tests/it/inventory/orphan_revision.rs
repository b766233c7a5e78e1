//! What has the identity of an attempt and was made of another revision is not that attempt (R150, R163, C13).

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
    FENCE, RUN, ambiguity, at, catalogue, group, in_stage, looked, node_spec, of, owned, present,
    provider, shape, stage, state,
};

/// What a provider may say of the revision where `v1` is wanted, and whether the lease is adopted then.
fn rows() -> [(Option<LeaseRevision>, bool); 4] {
    let [same, other] = ["v1", "v2"].map(|image| node_spec(image).revision());
    let unversed = format!("0-{other}").parse().expect("a digest of another version");
    [
        (Some(LeaseRevision::new(same)), true),
        (None, true),
        (Some(unversed), true),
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
    let _told =
        state.fold(Fact::Listed { provider, listing, asked_at, grace, fence: FENCE }, at(10));
}

fn inserted(mut state: ClusterState) -> ClusterState {
    for (slot, transition) in reconcile(&state, &shape(&[("web", 1)]), at(20)).take_transitions() {
        let _folded = state.fold(Fact::Decided { slot, transition }, at(20));
    }
    state
}

/// True if the record has the lease, which is an orphan otherwise.
fn is_adopted(state: &ClusterState) -> bool {
    let has = of(state, "web-0").stage.lease().is_some();
    assert_eq!(state.group(&group("web")).expect("the group").strays(), u32::from(!has));
    has
}

/// R150, C13, P3: a new record adopts unless another revision is proven; then it waits, as the drift has foretold.
#[test]
fn a_new_record_waits_for_an_orphan_of_another_revision() {
    let shape = shape(&[("web", 1)]);
    let empty = || state([]);
    for (revision, adopted) in rows() {
        let mut state = empty();
        list(&mut state, &of(&inserted(empty()), "web-0"), revision);
        let drifts = classify(&state, &shape, None);
        let says = |words| drifts.iter().any(|drift| drift.reason.contains(words));
        assert_eq!((says("will be adopted"), says("another revision")), (adopted, !adopted));
        let state = inserted(state);
        assert_eq!(is_adopted(&state), adopted, "{revision:?}");
        let plan = reconcile(&state, &shape, at(30));
        let waits = plan.reasons.iter().any(|(_, why)| matches!(why.rung, Rule::Occupied(..)));
        assert_eq!((waits, plan.is_empty()), (!adopted, !adopted), "{plan:?}");
    }
}

/// R150, R68: neither a listing nor a look gives it to an attempt that has no lease, be its creation in doubt.
#[test]
fn an_attempt_without_a_lease_finds_none_of_another_revision() {
    let mut doubted = record(NodeStage::LeaseRequested);
    doubted.ambiguity = Some(Box::new(ambiguity(CommandKind::CreateLease, at(20))));
    for record in [record(NodeStage::New), doubted] {
        for (revision, adopted) in rows() {
            let mut state = state([record.clone()]);
            list(&mut state, &record, revision);
            assert_eq!(is_adopted(&state), adopted, "{revision:?}");
            let _seen = looked(&mut state, "web-0", present("l-1", WorkloadState::Absent), at(20));
            assert_eq!(is_adopted(&state), adopted, "{revision:?}");
        }
    }
}

/// C13: a node whose lease the journal knows is not touched for what a listing says of its revision.
#[test]
fn a_known_lease_stays_whatever_is_said_of_its_revision() {
    let record = record(stage(StageName::Dormant));
    for (revision, _) in rows() {
        let mut state = state([record.clone()]);
        list(&mut state, &record, revision);
        assert!(is_adopted(&state) && reconcile(&state, &shape(&[("web", 1)]), at(20)).is_empty());
    }
}

/// C13: a revision reads back with its version, and a bare digest is of the first.
#[test]
fn a_revision_reads_back_with_its_version() {
    for (revision, _) in rows() {
        let mut state = state([]);
        list(&mut state, &record(NodeStage::New), revision);
        let read = parse(&print(&state, &catalogue(), RUN), &catalogue()).expect("it reads");
        let orphans = read.group(&group("web")).expect("the group").orphans();
        assert!(orphans.map(|(_, one)| one.revision).eq([revision]));
        let json = serde_json::to_string(&revision).expect("it is written");
        assert_eq!(serde_json::from_str(&json).ok(), Some(revision));
    }
    let digest = node_spec("v1").revision();
    let read = |text: String| text.parse::<LeaseRevision>().ok().map(String::from);
    assert_eq!(read(format!("1-{digest}")), Some(digest.to_string()));
    assert_eq!([format!("x-{digest}"), "1-x".to_owned()].map(read), [None, None]);
}

/// R150, C1: an orphan of another revision hides no other lease from a look, and makes no node with a lease absent.
#[test]
fn an_orphan_of_another_revision_takes_no_lease_away() {
    let revision = Some(LeaseRevision::new(node_spec("v2").revision()));
    for (name, shown) in [(StageName::New, "l-1"), (StageName::Dormant, "l-2")] {
        let record = record(stage(name));
        let orphan = OwnedLease { revision, ..owned("web-0", record.attempt, "l-2") };
        let mut state = state([record]);
        list_one(&mut state, orphan);
        let _seen = looked(&mut state, "web-0", present(shown, WorkloadState::Unknown), at(20));
        assert_eq!(of(&state, "web-0").stage.lease().map(|lease| lease.id.as_str()), Some("l-1"));
    }
}
