//! The update budget: which nodes are replaced, which wait, and what a promotion requires.
//!
//! See `outcomes` for whole updates.

use reconciler_core::{
    desired::{Amount, ClusterShape, Policy, UpdateMode, UpdatePolicy},
    effect::{Inspection, WorkloadState},
    fold::{Fact, Transition, Verdict},
    id::{AttemptId, AttemptOrdinal},
    observed::{
        AttemptSide, Backoff, ClusterState, DeleteReason, NodeRecord, NodeStage, ProviderMetadata,
        StageName, SurgeAttempt,
    },
    reconcile::{ReconcilePlan, Rule, reconcile, standing},
    time::Millis,
};

use crate::support::builders::{
    T0, at, fleet, group, in_stage, lease, node_spec, shape_with, slot, stage, state,
};

pub(crate) fn policy(surge: u32, unavailable: u32) -> Policy {
    let update = UpdatePolicy {
        max_surge: Amount::Nodes(surge),
        max_unavailable: Amount::Nodes(unavailable),
        ..UpdatePolicy::default()
    };
    Policy { update, ..Policy::default() }
}

pub(crate) fn with(change: impl FnOnce(&mut UpdatePolicy)) -> Policy {
    let mut policy = policy(0, 1);
    change(&mut policy.update);
    policy
}

pub(crate) fn web(generation: u64, count: u32, image: &str, policy: &Policy) -> ClusterShape {
    shape_with(generation, &[("web", count, image)], policy)
}

/// The affected slots, each with a description of its change.
fn moves(plan: &ReconcilePlan) -> Vec<(String, String)> {
    let word = |transition: &Transition| match transition {
        Transition::BeginDelete(reason) => format!("goes: {}", reason.as_str()),
        Transition::Candidate(spec) => format!("candidate {}", spec.attempt.ordinal),
        Transition::Restart(spec) => format!("restarts as {}", spec.attempt.ordinal),
        other @ (Transition::Insert(_)
        | Transition::MarkDestroyed
        | Transition::Settle
        | Transition::Rest
        | Transition::Expire
        | Transition::TimeOut
        | Transition::GiveUp(_)
        | Transition::Retune(_)
        | Transition::Hold(_)
        | Transition::Reap
        | Transition::Promote
        | Transition::ComeBack(_)
        | Transition::Beside(_)) => format!("{other:?}"),
    };
    plan.transitions.iter().map(|(slot, t)| (slot.to_string(), word(t))).collect()
}

pub(crate) fn rule(plan: &ReconcilePlan, text: &str) -> Rule {
    let found = plan.reasons.iter().find(|(at, _)| *at == slot(text));
    found.map_or(Rule::Steady, |(_, reason)| reason.rung.clone())
}

/// Nodes of `image` in these stages, in index order.
pub(crate) fn nodes(stages: &[StageName], image: &str, policy: &Policy) -> Vec<NodeRecord> {
    let count = u32::try_from(stages.len()).expect("few");
    let shape = web(1, count, image, policy);
    let one = |(index, name): (usize, &StageName)| {
        in_stage(&shape, &format!("web-{index}"), stage(*name))
    };
    stages.iter().enumerate().map(one).collect()
}

/// Adds a surge attempt in `stage`, created for `shape`.
pub(crate) fn beside(
    mut record: NodeRecord,
    shape: &ClusterShape,
    ordinal: u64,
    in_stage: NodeStage,
) -> NodeRecord {
    let group = shape.group(&record.slot.group).expect("a group").clone();
    let spec = shape.stamp(&group, record.slot.clone(), record.born, AttemptOrdinal::new(ordinal));
    let mut second = NodeRecord::fresh(spec, Backoff::default(), T0);
    second.stage = in_stage;
    record.second = Some(Box::new(SurgeAttempt::new(second)));
    record
}

const READY: StageName = StageName::Dormant;

/// The lowest index goes first. The others name the budget that they wait for.
#[test]
fn without_surge_up_to_max_unavailable_nodes_are_replaced() {
    let policy = policy(0, 2);
    let plan = reconcile(&state(nodes(&[READY; 4], "v1", &policy)), &web(2, 4, "v2", &policy), T0);
    let goes = |text: &str| (text.to_owned(), "goes: replaced by another revision".to_owned());
    assert_eq!(moves(&plan), [goes("web-0"), goes("web-1")]);
    let waits = Rule::AwaitTurn { unavailable: 0, unavailable_max: 2, surge: 0, surge_max: 0 };
    assert_eq!((rule(&plan, "web-2"), rule(&plan, "web-3")), (waits.clone(), waits.clone()));
    assert!(waits.to_string().contains("0 unavailable (max 2)"), "{waits}");
}

#[test]
fn unready_node_is_replaced_first_regardless_of_the_budget() {
    let policy = policy(0, 1);
    let stages = [READY, READY, StageName::BootstrapRunning];
    let plan = reconcile(&state(nodes(&stages, "v1", &policy)), &web(2, 3, "v2", &policy), T0);
    assert_eq!(
        moves(&plan),
        [("web-2".to_owned(), "goes: replaced by another revision".to_owned())]
    );
    let failed = [READY, READY, StageName::Failed];
    let plan = reconcile(&state(nodes(&failed, "v1", &policy)), &web(2, 3, "v2", &policy), T0);
    assert_eq!(moves(&plan), [("web-2".to_owned(), "goes: it failed".to_owned())]);
    let none = [StageName::BootstrapRunning; 3];
    let plan = reconcile(&state(nodes(&none, "v1", &policy)), &web(2, 3, "v2", &policy), T0);
    assert_eq!(moves(&plan).len(), 3, "unready nodes never block an update");
}

#[test]
fn group_short_of_nodes_replaces_no_ready_node() {
    let policy = policy(0, 1);
    let two = state(nodes(&[READY; 2], "v1", &policy));
    let plan = reconcile(&two, &web(2, 4, "v2", &policy), T0);
    assert_eq!((moves(&plan).len(), plan.to_start.len()), (0, 2));
    // A node beyond the count does not add to the availability.
    let three = state(nodes(&[READY, StageName::New, READY], "v1", &policy));
    let plan = reconcile(&three, &web(2, 2, "v2", &policy), T0);
    assert_eq!(
        moves(&plan),
        [("web-1".to_owned(), "goes: replaced by another revision".to_owned())]
    );
    assert_eq!(plan.to_destroy, [slot("web-2")]);
}

#[test]
fn with_surge_a_candidate_starts_while_the_old_node_serves() {
    let policy = policy(1, 0);
    let two = web(2, 3, "v2", &policy);
    let plan = reconcile(&state(nodes(&[READY; 3], "v1", &policy)), &two, T0);
    assert_eq!(moves(&plan), [("web-0".to_owned(), "candidate 2".to_owned())]);
    assert!(matches!(rule(&plan, "web-1"), Rule::AwaitTurn { surge: 0, surge_max: 1, .. }));
    let mut records = nodes(&[READY; 3], "v1", &policy);
    records[0] = beside(records[0].clone(), &two, 2, NodeStage::New);
    let plan = reconcile(&state(records), &two, T0);
    assert_eq!(moves(&plan), []);
    assert_eq!(plan.per_second.len(), 1);
    assert_eq!(rule(&plan, "web-0"), Rule::AwaitCandidate(AttemptOrdinal::new(2)));
    assert!(matches!(rule(&plan, "web-1"), Rule::AwaitTurn { surge: 1, surge_max: 1, .. }));
}

#[test]
fn recreate_destroys_all_nodes_before_creating_any() {
    let policy = with(|update| update.mode = UpdateMode::Recreate);
    let two = web(2, 3, "v2", &policy);
    let plan = reconcile(&state(nodes(&[READY; 3], "v1", &policy)), &two, T0);
    assert_eq!(moves(&plan).len(), 3);
    let half = [StageName::Destroyed, READY, StageName::Destroyed];
    let plan = reconcile(&state(nodes(&half, "v1", &policy)), &two, T0);
    assert_eq!(
        moves(&plan),
        [("web-1".to_owned(), "goes: replaced by another revision".to_owned())]
    );
    assert_eq!(rule(&plan, "web-0"), Rule::AwaitOthersGone { left: 1 });
    let plan = reconcile(&state(nodes(&[StageName::Destroyed; 3], "v1", &policy)), &two, T0);
    assert!(moves(&plan).iter().all(|(_, what)| what == "restarts as 2"), "{plan:?}");
}

/// Surge rounds up and unavailability rounds down. If both are zero, one node may be unavailable.
#[test]
fn percentages_round_to_the_safe_side() {
    let share = |surge, unavailable| {
        let policy = with(|update| {
            update.max_surge = Amount::Percent(surge);
            update.max_unavailable = Amount::Percent(unavailable);
        });
        move |count| (policy.update.surge(count), policy.update.unavailable(count))
    };
    assert_eq!([1, 3, 4, 5].map(share(25, 25)), [(1, 0), (1, 0), (1, 1), (2, 1)]);
    assert_eq!([1, 3, 10].map(share(0, 25)), [(0, 1), (0, 1), (0, 2)]);
    assert_eq!(share(100, 100)(u32::MAX), (u32::MAX, u32::MAX));
}

#[test]
fn promotion_needs_readiness_observation_and_a_fresh_inspection() {
    let policy = {
        let mut policy = policy(1, 0);
        policy.update.observation = Millis::from_secs(5);
        policy
    };
    let two = web(2, 1, "v2", &policy);
    let old = || nodes(&[READY], "v1", &policy).remove(0);
    let candidate = |name| beside(old(), &two, 2, stage(name));
    let why = |record: &NodeRecord, now| {
        let plan = reconcile(&state([record.clone()]), &two, now);
        (plan.second_reasons.first().map(|(_, r)| r.rung.clone()), plan.second_looks.len())
    };
    assert_eq!(why(&candidate(StageName::BootstrapRunning), at(0)).0, Some(Rule::Settling));
    let ready = candidate(StageName::HandedOff);
    assert_eq!(why(&ready, at(4_999)), (Some(Rule::Observing), 0));
    assert_eq!(why(&ready, at(5_000)), (Some(Rule::Verifying), 1));
    let seen = |at| {
        let mut record = ready.clone();
        if let Some(second) = &mut record.second {
            second.seen = Some(at);
        }
        record
    };
    let promotes = |record: &NodeRecord, now| {
        let seen = ClusterState::restore([record.clone()], [], now);
        let plan = reconcile(&seen, &two, now);
        matches!(plan.transitions.as_slice(), [(_, Transition::Promote)])
    };
    assert!(
        !promotes(&seen(at(4_999)), at(5_000)),
        "an inspection during the observation period does not count"
    );
    assert!(promotes(&seen(at(5_000)), at(5_001)));
    assert!(!promotes(&seen(at(5_000)), at(60_000)), "a stale inspection does not count");
}

/// An inspection that shows an exit fails the candidate.
#[test]
fn inconclusive_inspection_does_not_promote() {
    let policy = policy(1, 0);
    let two = web(2, 1, "v2", &policy);
    let old = nodes(&[READY], "v1", &policy).remove(0);
    let mut state = state([beside(old, &two, 2, stage(StageName::HandedOff))]);
    let attempt = second(&state).attempt;
    let mut look = |workload| {
        let hook = reconciler_core::effect::HookSight::Untold;
        let look = Inspection::Present { lease: lease("l-1"), endpoint: None, workload, hook };
        let (slot, visibility) = (slot("web-0"), Millis::ZERO);
        let _verdict =
            state.fold(Fact::Looked { slot, attempt, look, visibility, idle: None }, at(10));
        let plan = reconcile(&state, &two, at(10));
        plan.transitions.iter().any(|(_, t)| matches!(t, Transition::Promote))
    };
    assert!(!look(WorkloadState::Unknown));
    assert!(look(WorkloadState::Running { workload: ProviderMetadata::default() }));
    assert!(!look(WorkloadState::Absent));
}

fn second(state: &ClusterState) -> NodeRecord {
    let record = state.record(&slot("web-0")).expect("a record");
    record.side(AttemptSide::Second).expect("a second attempt").clone()
}

#[test]
fn promotion_swaps_the_attempts_in_one_fold() {
    let policy = policy(1, 0);
    let two = web(2, 1, "v2", &policy);
    let old = nodes(&[READY], "v1", &policy).remove(0);
    let mut state = state([beside(old, &two, 2, stage(StageName::HandedOff))]);
    let decided = |state: &mut ClusterState, transition| {
        state.fold(Fact::Decided { slot: slot("web-0"), transition }, at(10))
    };
    assert_eq!(decided(&mut state, Transition::Promote), Verdict::Applied);
    let record = state.record(&slot("web-0")).expect("a record").clone();
    assert_eq!((record.attempt.ordinal.get(), record.is_ready()), (2, true));
    let going = second(&state);
    assert_eq!(going.attempt.ordinal.get(), 1);
    assert_eq!(going.deletion.map(|deletion| deletion.reason), Some(DeleteReason::Replaced));
    let seen = state.group(&group("web")).expect("a group");
    assert_eq!((seen.ready(), seen.owning(), seen.seconds()), (1, 2, 1));
    assert_eq!(seen.outdated(record.revision), (0, 0));
    assert!(!standing(&state, &two).converged, "not before the old attempt is gone");
    assert_eq!(record.next_ordinal().get(), 3);
    assert_eq!(decided(&mut state, Transition::Promote), Verdict::Illegal, "once");
}

#[test]
fn candidate_of_a_superseded_shape_is_removed() {
    let policy = policy(1, 0);
    let two = web(2, 1, "v2", &policy);
    let record = beside(nodes(&[READY], "v1", &policy).remove(0), &two, 2, stage(READY));
    let decide = |shape: &ClusterShape| moves(&reconcile(&state([record.clone()]), shape, T0));
    let goes = |why: &str| vec![("web-0".to_owned(), format!("Beside(BeginDelete({why}))"))];
    assert_eq!(decide(&web(3, 1, "v1", &policy)), goes("Undesired"));
    assert_eq!(decide(&web(3, 1, "v3", &policy)), goes("Replaced"));
    let none = reconcile(&state([record.clone()]), &web(3, 0, "v2", &policy), T0);
    assert_eq!(none.to_destroy, [slot("web-0")]);
    assert_eq!(moves(&none), goes("Undesired"));
}

#[test]
fn only_a_ready_candidate_takes_an_empty_slot() {
    let policy = policy(1, 0);
    let two = web(2, 1, "v2", &policy);
    let gone = nodes(&[StageName::Destroyed], "v1", &policy).remove(0);
    let decide = |name| reconcile(&state([beside(gone.clone(), &two, 2, stage(name))]), &two, T0);

    let plan = decide(StageName::HandedOff);
    assert!(matches!(plan.transitions.as_slice(), [(_, Transition::Promote)]), "{plan:?}");

    // This one may never get ready, so the old revision serves meanwhile.
    let plan = decide(StageName::BootstrapRunning);
    let [(_, Transition::Restart(next))] = plan.transitions.as_slice() else { panic!("{plan:?}") };
    assert_eq!((next.revision, next.attempt.ordinal.get()), (gone.revision, 3));
}

#[test]
fn fact_affects_only_its_own_attempt() {
    let policy = policy(1, 0);
    let two = web(2, 1, "v2", &policy);
    let old = nodes(&[READY], "v1", &policy).remove(0);
    let mut state = state([beside(old, &two, 2, stage(StageName::HandedOff))]);
    let exited = |state: &mut ClusterState, attempt: AttemptId| {
        let status = reconciler_core::effect::ExitStatus::Code(1);
        let tail = reconciler_core::redact::Redacted::default();
        let (slot, workload) = (slot("web-0"), ProviderMetadata::default());
        state.fold(Fact::Exited { slot, attempt, workload, status, tail }, at(5))
    };
    let candidate = second(&state).attempt;
    assert_eq!(exited(&mut state, candidate), Verdict::Applied);
    assert_eq!(second(&state).stage.name(), StageName::Failed);
    let record = state.record(&slot("web-0")).expect("a record").clone();
    assert!(record.is_ready());
    let other = AttemptId { ordinal: AttemptOrdinal::new(9), ..candidate };
    assert_eq!(exited(&mut state, other), Verdict::Stale);
}

#[test]
fn candidate_counts_for_its_revision_once_promoted() {
    let mut state = fleet("web-0 #1 v1 dormant\nbeside web-0 #2 v2 dormant");
    let promoted = Fact::Decided { slot: slot("web-0"), transition: Transition::Promote };
    assert_eq!(state.fold(promoted, T0), Verdict::Applied);
    let [old, new] = ["v1", "v2"].map(|image| node_spec(image).revision());
    let serving = state.group(&group("web")).expect("the group").serving_beside(old);
    assert_eq!(serving.map(|prior| prior.revision), Some(new));
}
