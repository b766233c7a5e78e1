//! A record without a session adopts a workload that runs on its lease.

use reconciler_core::{
    desired::{ClusterShape, HookPoint},
    effect::{CommandKind, LeaseRevision, Listing, OwnedLease, WorkloadState},
    fold::Fact,
    hold::{Hold, HoldCode},
    id::SessionId,
    observed::{
        ClusterState, DeleteReason, Deletion, Endpoint, NodeRecord, ProviderMetadata, StageName,
    },
    plan::{ChangeKind, Scope},
    time::Millis,
};

use crate::{
    hooks::steps::{ALL, CANCEL, POST_STOP, PRE_STOP, START, hooked},
    plan::steps::plan_of,
    support::builders::{
        FENCE, T0, ambiguity, at, in_stage, node_spec, of, owned, pending, powered, present,
        provider, shape, slot, stage, state, with,
    },
};

fn runs() -> WorkloadState {
    WorkloadState::Running { workload: ProviderMetadata::default() }
}

fn node(name: StageName) -> NodeRecord {
    in_stage(&hooked(ALL).shape, "web-0", stage(name))
}

fn stopped() -> NodeRecord {
    with(node(StageName::EndpointKnown), |one| one.next_session = SessionId::new(2))
}

fn shown(workload: WorkloadState) -> OwnedLease {
    OwnedLease {
        workload,
        endpoint: Some(Endpoint::default()),
        ..owned("web-0", stopped().attempt, "l-1")
    }
}

fn listed(record: Option<NodeRecord>, lease: OwnedLease) -> ClusterState {
    let (mut state, listing) = (state(record), Listing::Complete(vec![lease]));
    let (provider, grace, asked_at) = (provider(), Millis::from_secs(60), at(10));
    let _logged =
        state.fold(Fact::Listed { provider, listing, asked_at, grace, fence: FENCE }, at(10));
    state
}

fn known(state: &ClusterState) -> (Option<u64>, Option<HookPoint>) {
    let record = of(state, "web-0");
    (record.stage.session().map(SessionId::get), record.hooks.passed.map(|mark| mark.point))
}

/// The record must be idle, with the same next session, from request to response.
#[test]
fn inspection_adopts_a_workload_unless_it_is_stale() {
    let hold = Hold { code: HoldCode::NewerFence, text: "a reason".into(), since: T0 };
    let going = Some(Deletion { reason: DeleteReason::Undesired, since: T0 });
    let nothing = (None, None);
    let rows = [
        (stopped(), Some(2), "l-1", runs(), (Some(2), Some(HookPoint::PreStart))),
        (stopped(), None, "l-1", runs(), nothing),
        (stopped(), Some(1), "l-1", runs(), nothing),
        (stopped(), Some(2), "l-2", runs(), nothing),
        (stopped(), Some(2), "l-1", WorkloadState::Absent, nothing),
        (with(stopped(), |one| one.hold = Some(Box::new(hold))), Some(2), "l-1", runs(), nothing),
        (with(stopped(), |one| one.deletion = going), Some(2), "l-1", runs(), nothing),
        (
            with(stopped(), |one| one.pending = Some(pending(START, 1, at(99)))),
            Some(2),
            "l-1",
            runs(),
            nothing,
        ),
        (node(StageName::Dormant), Some(1), "l-1", WorkloadState::Absent, (Some(1), None)),
    ];
    for (row, (record, idle, lease, workload, want)) in rows.into_iter().enumerate() {
        let (attempt, idle, look) =
            (record.attempt, idle.map(SessionId::new), present(lease, workload));
        let (mut state, slot, visibility) = (state([record]), slot("web-0"), Millis::ZERO);
        let _seen = state.fold(Fact::Looked { slot, attempt, look, visibility, idle }, at(10));
        assert_eq!(known(&state), want, "row {row}");
    }
}

/// No start hook runs for an adopted workload.
#[test]
fn listing_adopts_a_workload_only_together_with_its_lease() {
    let open = Some(Box::new(ambiguity(CommandKind::CreateLease, T0)));
    let done = Some(HookPoint::PostStart);
    for record in
        [node(StageName::New), with(node(StageName::LeaseRequested), |one| one.ambiguity = open)]
    {
        let after = |lease| known(&listed(Some(record.clone()), lease));
        assert_eq!(after(shown(runs())), (Some(1), done));
        assert_eq!(after(OwnedLease { endpoint: None, ..shown(runs()) }), (None, done));
        assert_eq!(after(shown(WorkloadState::Unknown)), (None, None));
    }
    assert_eq!(known(&listed(Some(stopped()), shown(runs()))), (None, None));
}

#[test]
fn records_that_may_have_an_unknown_workload_are_inspected() {
    use WorkloadState::{Absent, Unknown};
    let (adopted, serves) = (|| node(StageName::LeaseCreated), || node(StageName::Dormant));
    let rows = [
        (stopped(), runs(), (true, true)),
        (stopped(), Unknown, (true, false)),
        (stopped(), Absent, (false, false)),
        (adopted(), Unknown, (true, true)),
        (with(adopted(), |one| one.begun = Some(FENCE)), Unknown, (true, false)),
        (serves(), runs(), (false, false)),
        (serves(), Unknown, (true, true)),
        (
            with(serves(), |one| one.pending = Some(pending(CANCEL, 1, at(99)))),
            Unknown,
            (false, false),
        ),
        (node(StageName::New), Unknown, (false, false)),
    ];
    for (row, (record, workload, want)) in rows.into_iter().enumerate() {
        let always = record.needs_inspection(&workload);
        let first = state([record])
            .unconfirmed_by_listing(&provider(), &Listing::Complete(vec![shown(workload)]));
        assert_eq!((!first.is_empty(), always), want, "row {row}");
    }
}

#[test]
fn plan_predicts_the_adoption_of_a_workload() {
    let on = hooked(ALL).shape;
    let off = powered(&on, "web", |power| power.switched(true));
    let off = with_generation_of(off, &on);
    let adopted = (ChangeKind::Create, "already exists and is adopted");
    let revision = Some(LeaseRevision::new(node_spec("v2").revision()));
    let rows = [
        (shown(runs()), &on, adopted, vec![CommandKind::BootstrapConvergenceObserved.into()]),
        (
            shown(runs()),
            &off,
            (ChangeKind::Stop, "already running; adopted and then stopped"),
            vec![PRE_STOP, CANCEL, POST_STOP],
        ),
        (shown(WorkloadState::Absent), &off, adopted, vec![]),
        (
            OwnedLease { revision, ..shown(runs()) },
            &on,
            (ChangeKind::Create, "does not exist yet"),
            vec![],
        ),
    ];
    for (lease, target, expected, steps) in rows {
        let plan = plan_of(&listed(None, lease), target, Scope::All, at(20));
        assert_eq!((plan.changes[0].kind, plan.changes[0].why), expected);
        assert_eq!(plan.steps.iter().map(|step| step.action).collect::<Vec<_>>(), steps);
    }
}

/// Copies the generation, which is part of a new attempt's identity.
const fn with_generation_of(mut shape: ClusterShape, other: &ClusterShape) -> ClusterShape {
    shape.generation = other.generation;
    shape
}

#[test]
fn plan_says_when_a_removed_slot_has_no_resources() {
    for (name, nothing) in [(StageName::New, true), (StageName::LeaseCreated, false)] {
        let plan = plan_of(&state([node(name)]), &shape(&[("web", 0)]), Scope::All, T0);
        assert_eq!(plan.changes[0].why.contains("has no resources"), nothing);
    }
}
