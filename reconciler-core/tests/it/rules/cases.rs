//! One test per rule, each with its exact expected decision.
//!
//! See `table` for the properties that hold in every combination.

use reconciler_core::{
    desired::{ClusterShape, Policy},
    effect::{CommandKind, FailureClass},
    fold::Transition,
    hold::{Hold, HoldCode},
    id::AttemptOrdinal,
    observed::{
        Backoff, ClusterState, DeleteReason, Deletion, Endpoint, NodeRecord, NodeStage, Remains,
        StageName,
    },
    reconcile::{Reason, ReconcilePlan, Rule, reconcile, reconcile_node},
    redact::Redacted,
    time::Timestamp,
};

use crate::support::builders::{
    RUN, ambiguity, at, command, decide, failure, in_stage, kinds, lease, pending, shape,
    shape_with, slot, stage, state,
};

fn one() -> ClusterShape {
    shape(&[("web", 1)])
}

fn in_named(name: StageName) -> NodeRecord {
    in_stage(&one(), "web-0", stage(name))
}

fn deleting(name: StageName) -> NodeRecord {
    let mut record = in_named(name);
    record.deletion = Some(Deletion { reason: DeleteReason::Undesired, since: at(0) });
    record
}

fn transition(plan: &ReconcilePlan) -> Option<&Transition> {
    plan.transitions.first().map(|(_, transition)| transition)
}

fn waits(plan: &ReconcilePlan, rule: &Rule, until: Option<Timestamp>) {
    assert!(plan.is_empty(), "{plan:?}");
    let want = Reason { rung: rule.clone(), until };
    assert_eq!(plan.reasons.first().map(|(_, reason)| reason), Some(&want));
}

fn assert_command(record: &NodeRecord, now: Timestamp, kind: CommandKind) {
    let plan = decide(record, &one(), now);
    assert_eq!(command(&plan), Some(kind));
    let spec = one().expand().remove(0);
    let alone = reconcile_node(record, &spec, RUN, now);
    assert_eq!(
        alone.map(|step| step.kind()),
        Some(kind.into()),
        "the node alone takes the same step"
    );
}

#[test]
fn desired_slot_gets_a_record_and_then_a_lease() {
    let plan = reconcile(&state([]), &one(), at(0));
    assert_eq!(plan.to_start.len(), 1);
    assert!(plan.per_node.is_empty() && plan.transitions.is_empty());
    assert_command(&in_named(StageName::New), at(0), CommandKind::CreateLease);
}

#[test]
fn each_stage_requests_its_step() {
    assert_command(&in_named(StageName::New), at(0), CommandKind::CreateLease);
    assert_command(&in_named(StageName::LeaseCreated), at(0), CommandKind::LookupEndpoint);
    let endpoint = Some(Endpoint::default());
    let known = NodeStage::LeaseCreated { lease: lease("l-1"), endpoint, probe_at: None };
    assert_command(&in_stage(&one(), "web-0", known), at(0), CommandKind::StartBootstrap);
    assert_command(&in_named(StageName::EndpointKnown), at(0), CommandKind::StartBootstrap);
    let joined = in_named(StageName::SwactorJoined);
    assert_command(&joined, at(0), CommandKind::BootstrapConvergenceObserved);
}

#[test]
fn running_node_is_left_alone() {
    let running = in_named(StageName::BootstrapRunning);
    waits(&decide(&running, &one(), at(249)), &Rule::Settling, Some(at(250)));
    let ready = in_named(StageName::HandedOff);
    waits(&decide(&ready, &one(), at(9_999)), &Rule::Stabilising, Some(at(10_000)));
    let plan = decide(&in_named(StageName::Dormant), &one(), at(999));
    assert_eq!(plan, ReconcilePlan::default(), "a dormant node is steady");
}

#[test]
fn settle_and_stable_times_are_exact() {
    let running = in_named(StageName::BootstrapRunning);
    assert_eq!(transition(&decide(&running, &one(), at(250))), Some(&Transition::Settle));
    let ready = in_named(StageName::HandedOff);
    assert_eq!(transition(&decide(&ready, &one(), at(10_000))), Some(&Transition::Rest));
}

#[test]
fn pending_effect_is_awaited_until_its_deadline() {
    let mut record = in_named(StageName::LeaseRequested);
    record.pending = Some(pending(CommandKind::CreateLease, 1, at(100)));
    let rule = Rule::EffectPending(CommandKind::CreateLease.into());
    waits(&decide(&record, &one(), at(99)), &rule, Some(at(100)));
    for now in [at(100), at(101)] {
        assert_eq!(transition(&decide(&record, &one(), now)), Some(&Transition::Expire));
    }
}

#[test]
fn failed_attempt_is_cleaned_up_at_once_and_replaced_when_due() {
    let mut failed = in_named(StageName::Failed);
    failed.backoff = Backoff { failures: 1, delays: 1, not_before: Some(at(500)) };
    let plan = decide(&failed, &one(), at(0));
    assert_eq!(transition(&plan), Some(&Transition::BeginDelete(DeleteReason::Failed)));
    failed.deletion = Some(Deletion { reason: DeleteReason::Failed, since: at(0) });
    assert_eq!(command(&decide(&failed, &one(), at(0))), Some(CommandKind::CancelBootstrap));

    let gone = NodeStage::Destroyed { at: at(0), failure: Some(failure(FailureClass::Workload)) };
    failed.stage = gone;
    failed.deletion = None;
    let rule = Rule::Backoff { failures: 1, attempts: 5 };
    waits(&decide(&failed, &one(), at(499)), &rule, Some(at(500)));
    let plan = decide(&failed, &one(), at(500));
    let Some(Transition::Restart(spec)) = transition(&plan) else { panic!("{plan:?}") };
    assert_eq!(spec.attempt.ordinal, AttemptOrdinal::new(2), "an attempt is never reused");
}

#[test]
fn deletion_cancels_then_destroys_then_marks() {
    let running = [
        StageName::BootstrapRunning,
        StageName::SwactorJoined,
        StageName::HandedOff,
        StageName::Dormant,
        StageName::Failed,
    ];
    for name in running {
        assert_command(&deleting(name), at(0), CommandKind::CancelBootstrap);
    }
    for name in [StageName::LeaseCreated, StageName::EndpointKnown] {
        assert_command(&deleting(name), at(0), CommandKind::DestroyLease);
    }
    let mut leased = deleting(StageName::Failed);
    let failure = failure(FailureClass::Workload);
    leased.stage = NodeStage::Failed { failure, remains: Remains::Lease { lease: lease("l-1") } };
    assert_command(&leased, at(0), CommandKind::DestroyLease);
    let plan = decide(&deleting(StageName::New), &one(), at(0));
    assert_eq!(transition(&plan), Some(&Transition::MarkDestroyed));
}

#[test]
fn destroyed_record_is_reaped_or_restarted() {
    let gone = in_named(StageName::Destroyed);
    let none = shape(&[("web", 0)]);
    assert_eq!(transition(&decide(&gone, &none, at(0))), Some(&Transition::Reap));
    let plan = decide(&gone, &one(), at(0));
    assert!(matches!(transition(&plan), Some(Transition::Restart(_))), "{plan:?}");
}

#[test]
fn scaling_touches_the_highest_indices() {
    let two = shape(&[("web", 2)]);
    let settled = |text| in_stage(&two, text, stage(StageName::Dormant));
    let both = state([settled("web-0"), settled("web-1")]);
    let up = reconcile(&both, &shape(&[("web", 4)]), at(0));
    let started: Vec<_> = up.to_start.iter().map(|spec| spec.slot.clone()).collect();
    assert_eq!(started, [slot("web-2"), slot("web-3")]);
    let down = reconcile(&both, &one(), at(0));
    assert_eq!(down.to_destroy, [slot("web-1")]);
}

#[test]
fn failed_low_index_is_kept_when_scaling_down() {
    let five = shape(&[("web", 5)]);
    let mut records: Vec<_> =
        (1..5).map(|n| in_stage(&five, &format!("web-{n}"), stage(StageName::HandedOff))).collect();
    records.push(in_stage(&five, "web-0", stage(StageName::Failed)));
    let plan = reconcile(&state(records), &shape(&[("web", 3)]), at(0));
    assert_eq!(plan.to_destroy, [slot("web-3"), slot("web-4")]);
    let failed = (slot("web-0"), Transition::BeginDelete(DeleteReason::Failed));
    assert_eq!(plan.transitions, [failed]);
}

/// A deletion that has begun continues even if the shape changes again.
#[test]
fn new_revision_destroys_and_then_starts_a_new_attempt() {
    let other = shape_with(2, &[("web", 1, "v2")], &Policy::default());
    let plan = decide(&in_named(StageName::Dormant), &other, at(0));
    assert_eq!(transition(&plan), Some(&Transition::BeginDelete(DeleteReason::Replaced)));
    let wanted_again = decide(&deleting(StageName::Dormant), &one(), at(0));
    assert_eq!(command(&wanted_again), Some(CommandKind::CancelBootstrap));
    let plan = decide(&in_named(StageName::Destroyed), &other, at(0));
    let Some(Transition::Restart(spec)) = transition(&plan) else { panic!("{plan:?}") };
    assert_eq!(spec.revision, other.expand()[0].revision, "the latest revision");
}

#[test]
fn policy_change_is_applied_in_place() {
    let policy = Policy { stop_grace: reconciler_core::time::Millis::new(1), ..Policy::default() };
    let other = shape_with(2, &[("web", 1, "v1")], &policy);
    let plan = decide(&in_named(StageName::Dormant), &other, at(0));
    assert!(matches!(transition(&plan), Some(Transition::Retune(_))), "{plan:?}");
}

#[test]
fn create_waits_for_room() {
    let three = shape(&[("web", 3)]);
    let two = shape(&[("web", 2)]);
    let going = || {
        let mut record = in_stage(&three, "web-2", stage(StageName::Dormant));
        record.deletion = Some(Deletion { reason: DeleteReason::Undesired, since: at(0) });
        record
    };
    let new = |text| in_stage(&three, text, NodeStage::New);
    let plan = reconcile(&state([new("web-0"), new("web-1"), going()]), &two, at(0));
    let want = [
        ("web-0".to_owned(), CommandKind::CreateLease),
        ("web-2".to_owned(), CommandKind::CancelBootstrap),
    ];
    assert_eq!(kinds(&plan.per_node), want);
    assert_eq!(plan.waiting, [slot("web-1")]);
    let rule = Rule::Overshoot { owning: 1, orphans: 0, count: 2 };
    assert_eq!(plan.reasons[1].1.rung, rule);
}

#[test]
fn command_waits_when_parallelism_is_exhausted() {
    let three = shape(&[("web", 3)]);
    let new = |text| in_stage(&three, text, NodeStage::New);
    let fleet = state([new("web-0"), new("web-1"), new("web-2")]);
    let mut plan = reconcile(&fleet, &three, at(0));
    plan.admit(1);
    assert_eq!(kinds(&plan.per_node), [("web-0".to_owned(), CommandKind::CreateLease)]);
    assert_eq!(plan.waiting, [slot("web-1"), slot("web-2")]);
    assert!(plan.reasons[1..].iter().all(|(_, reason)| reason.rung == Rule::Parallelism));
}

#[test]
fn inconsistent_record_holds_only_its_own_slot() {
    let many = shape(&[("web", 100)]);
    let records = (0..100).map(|n| {
        let name = if n == 40 { StageName::LeaseRequested } else { StageName::New };
        in_stage(&many, &format!("web-{n}"), stage(name))
    });
    let plan = reconcile(&state(records), &many, at(0));
    assert_eq!(plan.per_node.len(), 99);
    let [(bad, Transition::Hold(hold))] = &plan.transitions[..] else { panic!("{plan:?}") };
    assert_eq!((bad, hold.code), (&slot("web-40"), HoldCode::Unrecognised));
}

#[test]
fn held_slot_waits_for_a_release_or_a_new_revision() {
    let mut gone = in_named(StageName::Destroyed);
    let text = Redacted::new("five failures");
    gone.hold =
        Some(Box::new(Hold { code: HoldCode::CrashLoop, text: text.clone(), since: at(0) }));
    let rule = Rule::Held(HoldCode::CrashLoop, text);
    waits(&decide(&gone, &one(), at(0)), &rule, None);
    let other = shape_with(2, &[("web", 1, "v2")], &Policy::default());
    let plan = decide(&gone, &other, at(0));
    assert!(matches!(transition(&plan), Some(Transition::Restart(_))), "{plan:?}");
}

#[test]
fn held_group_only_waits_and_inspects() {
    let text = Redacted::new("nothing to be seen");
    let hold = Hold { code: HoldCode::Implausible, text, since: at(0) };
    let decided = |record: NodeRecord| {
        let holds = [(record.slot.group.clone(), hold.clone())];
        reconcile(&ClusterState::restore([record], holds, at(0)), &one(), at(20_000))
    };
    for name in StageName::ALL.into_iter().filter(|name| *name != StageName::LeaseRequested) {
        assert!(decided(in_named(name)).is_empty(), "{name:?}");
    }
    let rule = Rule::GroupHeld(HoldCode::Implausible);
    waits(&decided(in_named(StageName::HandedOff)), &rule, None);
    let mut record = in_named(StageName::LeaseRequested);
    record.pending = Some(pending(CommandKind::CreateLease, 1, at(100)));
    assert_eq!(transition(&decided(record.clone())), Some(&Transition::Expire));
    record.pending = None;
    record.ambiguity = Some(Box::new(ambiguity(CommandKind::CreateLease, at(100))));
    assert_eq!(decided(record).looks, [slot("web-0")]);
}
