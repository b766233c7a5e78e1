//! Compares a plan with the model: the reasons are equal, and the plan's lists follow from them.

use std::collections::{BTreeMap, BTreeSet};

use reconciler_core::{
    desired::{ClusterShape, GateCondition, NodeSpec},
    fold::Transition,
    id::{GroupId, LogicalNodeId},
    job::JobWait,
    observed::{AttemptSide, ClusterState, DeleteReason, NodeRecord},
    reconcile::{
        Lack, MoneyWait, Parking, Pass, PlaceWait, Reason, ReconcilePlan, Rule, Wait, Waits,
    },
    time::Timestamp,
};

use super::{
    budgets,
    group::{GroupView, records},
    hosts::Hosts,
    node::{Answer, Cause, act, outside},
    proof,
    supply::Checks,
};

pub(super) type Answers = Vec<(LogicalNodeId, Answer)>;

/// The model's answers for all current attempts and all surge attempts.
fn model_answers(
    (state, shape): (&ClusterState, &ClusterShape),
    checks: &Checks,
    now: Timestamp,
) -> (Answers, Answers) {
    let (mut present, mut beside, hosts) =
        (Answers::new(), Answers::new(), Hosts::new(state, shape));
    let declared = shape.groups().map(|spec| &spec.group);
    let names: BTreeSet<&GroupId> = declared.chain(state.groups().map(|(name, _)| name)).collect();
    for name in names {
        let mut view = GroupView::of(&hosts, name, now);
        let mut moves = view.moves();
        let known: Vec<&NodeRecord> = records(state, name).collect();
        let indices: BTreeSet<u32> =
            (0..view.wanted()).chain(known.iter().map(|record| record.slot.index)).collect();
        for index in indices {
            let slot = LogicalNodeId::new(name.clone(), index);
            let Some(record) = known.iter().find(|record| record.slot.index == index) else {
                let insert = act(Rule::Insert).at(hosts.place_first(&slot));
                present.push((slot, insert));
                continue;
            };
            let alone = checks.withholds(&mut view, record).or_else(|| view.reappeared(record));
            if let Some(answer) = alone {
                present.push((slot, answer));
                continue;
            }
            let other = record.second.as_deref().map(|other| view.beside_it(record, other));
            if let Some(takes_over) = other.clone().filter(|a| a.why.rung == Rule::Promote) {
                present.push((slot, takes_over));
                continue;
            }
            present.push((slot.clone(), view.present_or(moves.remove(&index), record)));
            beside.extend(other.map(|answer| (slot, answer)));
        }
    }
    budgets::limit(&hosts, [&mut present, &mut beside], now);
    let steady = |(_, answer): &(LogicalNodeId, Answer)| answer.why.rung != Rule::Steady;
    (present.into_iter().filter(steady).collect(), beside.into_iter().filter(steady).collect())
}

/// Asserts that the model decides as `plan` does, in a run without a supply check.
pub(crate) fn agrees(
    state: &ClusterState,
    shape: &ClusterShape,
    now: Timestamp,
    plan: &ReconcilePlan,
) {
    agrees_with_checks(state, shape, &Checks::default(), now, plan);
}

/// Like [`agrees`], given the model's own account of the supply checks.
pub(crate) fn agrees_with_checks(
    state: &ClusterState,
    shape: &ClusterShape,
    checks: &Checks,
    now: Timestamp,
    plan: &ReconcilePlan,
) {
    let answers = model_answers((state, shape), checks, now);
    check_plan(plan, answers, (state, shape), now);
}

/// Asserts that the model decides as `pass` does, and has the same waits and locations. Returns its
/// answers.
pub(super) fn agrees_on_pass(
    run: (&ClusterState, &ClusterShape),
    checks: &Checks,
    now: Timestamp,
    pass: &Pass,
) -> (Answers, Answers) {
    let answers = model_answers(run, checks, now);
    check_plan(&pass.plan, answers.clone(), run, now);
    let sides = [(&answers.0, AttemptSide::Present), (&answers.1, AttemptSide::Second)];
    for (expected, side) in sides {
        let specs = new_specs(&pass.plan, side);
        for (slot, answer) in expected {
            assert_eq!(cause(&pass.waits, slot, side), answer.cause, "the wait of {slot}");
            // A retune places only an attempt that waits for a location.
            let record = run.0.record(slot).and_then(|record| record.side(side));
            if answer.why.rung != Rule::Retune || answer.place.is_some() {
                let spec = specs.get(slot).filter(|spec| !spec.awaits_place());
                let place = spec.and_then(|spec| spec.location());
                assert_eq!(place, answer.place, "the location of {slot}: {record:#?}");
            }
        }
    }
    answers
}

/// The specs that `plan` gives to the attempts that it decided on `side`.
fn new_specs(plan: &ReconcilePlan, side: AttemptSide) -> BTreeMap<&LogicalNodeId, &NodeSpec> {
    let starts = plan.to_start.iter().map(|start| (&start.slot, &*start.group.spec));
    let later = plan.transitions.iter().filter_map(|(slot, transition)| {
        let (transition, of) = if let Transition::Beside(inner) = transition {
            (&**inner, AttemptSide::Second)
        } else {
            (transition, AttemptSide::Present)
        };
        let (Transition::Restart(new) | Transition::Candidate(new) | Transition::Retune(new)) =
            transition
        else {
            return None;
        };
        (of == side).then_some((slot, &*new.spec))
    });
    starts.chain(later).collect()
}

fn cause(waits: &Waits, slot: &LogicalNodeId, side: AttemptSide) -> Option<Cause> {
    Some(match waits.of(slot, side)? {
        Wait::Host(wait) => Cause::Host(wait.because, wait.host.clone(), wait.since),
        Wait::Place(PlaceWait::NoFit(_)) => Cause::NoPlace,
        Wait::Place(PlaceWait::Crowded(here)) => Cause::Crowded(here.clone()),
        Wait::RestartBudget { .. } => Cause::RestartBudget,
        Wait::Money(MoneyWait::TotalReached) => Cause::TotalReached,
        Wait::Money(MoneyWait::NoPrice(_)) => Cause::NoPrice,
        Wait::Money(MoneyWait::HourlyLimit { .. }) => Cause::HourlyLimit,
        Wait::SupplyCheck => Cause::SupplyCheck,
        Wait::Job(JobWait::Offer(_)) => Cause::NoOffer,
        other @ (Wait::Port { .. }
        | Wait::Claim { .. }
        | Wait::Resource { .. }
        | Wait::MaintenanceWindow { .. }
        | _) => panic!("the model has no rule for the wait of {slot}: {other}"),
    })
}

fn check_plan(
    plan: &ReconcilePlan,
    (present, beside): (Answers, Answers),
    (state, shape): (&ClusterState, &ClusterShape),
    now: Timestamp,
) {
    let why = |expected: &Answers| -> Vec<(LogicalNodeId, Reason)> {
        expected.iter().map(|(slot, answer)| (slot.clone(), answer.why.clone())).collect()
    };
    assert_same_reasons(&without_wait_texts(&plan.reasons), &why(&present), state);
    assert_same_reasons(&without_wait_texts(&plan.second_reasons), &why(&beside), state);
    let slots = |expected: &Answers, holds: &dyn Fn(&Answer) -> bool| -> Vec<LogicalNodeId> {
        expected.iter().filter(|(_, a)| holds(a)).map(|(slot, _)| slot.clone()).collect()
    };
    let is = |rule: Rule| move |answer: &Answer| answer.acts && answer.why.rung == rule;
    let starts: Vec<_> = plan.to_start.iter().map(|start| start.slot.clone()).collect();
    assert_eq!(starts, slots(&present, &is(Rule::Insert)));
    let undesired = Rule::BeginDelete(DeleteReason::Undesired);
    assert_eq!(plan.to_destroy, slots(&present, &is(undesired)));
    for (steps, expected) in [(&plan.per_node, &present), (&plan.per_second, &beside)] {
        let is_step = |answer: &Answer| matches!(answer.why.rung, Rule::Step(_));
        let found: Vec<_> =
            steps.iter().map(|(slot, step)| (slot.clone(), Rule::Step(step.kind()))).collect();
        let steps = expected.iter().filter(|(_, answer)| is_step(answer));
        let steps: Vec<_> = steps.map(|(slot, a)| (slot.clone(), a.why.rung.clone())).collect();
        assert_eq!(found, steps, "the plan has the model's commands");
    }
    check_transitions(plan, &present, &beside);
    let hosts = Hosts::new(state, shape);
    let trials = shape.groups().filter_map(|it| GroupView::of(&hosts, &it.group, now).trial());
    let mut timed: Vec<_> = trials.flatten().collect();
    let mut inspected = Vec::new();
    for group in shape.groups() {
        let (slots, waiting) = GroupView::of(&hosts, &group.group, now).proofs();
        inspected.extend(slots);
        timed.extend(waiting);
    }
    for (slot, _) in beside.iter().filter(|(_, answer)| !answer.acts) {
        let candidate = state.record(slot).and_then(|record| record.side(AttemptSide::Second));
        let end = candidate.and_then(|candidate| proof::restarted_end(state, candidate, now));
        timed.extend(end.map(|end| (slot.clone(), end)));
    }
    check_waits(plan, (&present, &beside), timed, inspected, now);
}

type Reasons = [(LogicalNodeId, Reason)];

fn without_wait_texts(reasons: &Reasons) -> Vec<(LogicalNodeId, Reason)> {
    let mut reasons = reasons.to_vec();
    for (_, reason) in &mut reasons {
        if matches!(reason.rung, Rule::Retry { tries: 0, .. }) {
            reason.rung = outside();
        }
    }
    reasons
}

/// Asserts that the reasons are equal, and names the first slot that differs.
fn assert_same_reasons(decided: &Reasons, expected: &Reasons, state: &ClusterState) {
    let slots: BTreeSet<_> = decided.iter().chain(expected).map(|(slot, _)| slot).collect();
    for slot in slots {
        let of = |all: &Reasons| all.iter().find(|(s, _)| s == slot).map(|(_, why)| why.clone());
        let record = || state.record(slot);
        assert_eq!(
            of(decided),
            of(expected),
            "the reconciler and the model differ on {slot}: {:#?}",
            record()
        );
    }
    assert_eq!(decided, expected, "reasons are in slot order");
}

/// Checks that each transition matches the model's rule.
fn check_transitions(plan: &ReconcilePlan, present: &Answers, beside: &Answers) {
    let undesired = Rule::BeginDelete(DeleteReason::Undesired);
    let elsewhere =
        |rule: &Rule| matches!(rule, Rule::Step(_) | Rule::Insert) || *rule == undesired;
    let of = |expected: &Answers, second: bool| -> Vec<(LogicalNodeId, bool, &'static str)> {
        let check_transitions = expected.iter().filter(|(_, answer)| answer.acts);
        let check_transitions = check_transitions.filter(|(_, answer)| {
            let rule = &answer.why.rung;
            !matches!(rule, Rule::Step(_)) && (second || !elsewhere(rule))
        });
        check_transitions
            .map(|(slot, answer)| (slot.clone(), second, answer.why.rung.name()))
            .collect()
    };
    let mut expected = of(present, false);
    expected.extend(of(beside, true));
    let decided = plan.transitions.iter().map(|(slot, transition)| {
        if let Transition::Beside(inner) = transition {
            (slot.clone(), true, rule_name(inner))
        } else {
            (slot.clone(), false, rule_name(transition))
        }
    });
    let mut decided: Vec<_> = decided.collect();
    decided.sort();
    expected.sort();
    assert_eq!(decided, expected, "the plan has the model's transitions");
}

/// The name of the rule that produces a transition.
fn rule_name(transition: &Transition) -> &'static str {
    match transition {
        Transition::Insert(_) => "insert",
        Transition::BeginDelete(_) => "begin-delete",
        Transition::MarkDestroyed => "mark-destroyed",
        Transition::Restart(_) => "restart",
        Transition::Settle => "settle",
        Transition::Rest => "rest",
        Transition::Expire => "expire",
        Transition::TimeOut => "time-out",
        Transition::GiveUp(_) => "give-up",
        Transition::Retune(_) => "retune",
        Transition::Hold(_) => "held",
        Transition::Reap => "reap",
        Transition::Candidate(_) => "candidate",
        Transition::Promote => "promote",
        Transition::ComeBack(_) => "came-back",
        Transition::Beside(_) => "beside",
    }
}

/// Checks the requeue time, the inspections, and the slots that wait for something external.
fn check_waits(
    plan: &ReconcilePlan,
    (present, beside): (&Answers, &Answers),
    on_trial: Vec<(LogicalNodeId, Timestamp)>,
    mut inspected: Vec<LogicalNodeId>,
    now: Timestamp,
) {
    let ahead = |(_, answer): &(LogicalNodeId, Answer)| answer.why.until.filter(|at| now < *at);
    let due = present
        .iter()
        .chain(beside)
        .filter_map(ahead)
        .chain(on_trial.iter().map(|(_, at)| *at))
        .min();
    assert_eq!(plan.requeue_at, due, "the requeue time is the earliest due time");
    let looks = |expected: &Answers| -> Vec<LogicalNodeId> {
        let due = |answer: &Answer| {
            let Reason { rung: rule, until } = &answer.why;
            let unknown = matches!(rule, Rule::Ambiguous(_)) && until.is_some_and(|at| at <= now);
            unknown || (*rule == Rule::Verifying && until.is_none())
        };
        expected.iter().filter(|(_, answer)| due(answer)).map(|(slot, _)| slot.clone()).collect()
    };
    inspected.extend(looks(present));
    inspected.sort();
    let mut found = plan.looks.clone();
    found.sort();
    assert_eq!(found, inspected);
    assert_eq!(plan.second_looks, looks(beside));
    let all = || present.iter().chain(beside);
    // The end of a supply check wakes its slots, so they need no requeue.
    let outside = |answer: &Answer| {
        matches!(answer.why.rung, Rule::Overshoot { .. } | Rule::ProviderPaused)
            || answer.cause.as_ref().is_some_and(|cause| *cause != Cause::SupplyCheck)
    };
    let mut waiting: Vec<_> =
        all().filter(|(_, a)| outside(a)).map(|(slot, _)| slot.clone()).collect();
    waiting.extend(on_trial.into_iter().map(|(slot, _)| slot));
    waiting.sort();
    let mut found = plan.waiting.clone();
    found.sort();
    assert_eq!(found, waiting, "slots that wait for room or a provider are requeued");
    let parkings =
        [("gate", Parking::Gate), ("dependents", Parking::Dependents), ("turn", Parking::Turn)];
    let parking = |answer: &Answer| {
        if matches!(&answer.why.rung, Rule::Gate(lacks) if lacks.iter().any(|l| l.outdated > 0)) {
            return Some(Parking::Update);
        }
        let job = |lack: &Lack| lack.condition == GateCondition::Completed;
        if matches!(&answer.why.rung, Rule::Gate(lacks) if lacks.iter().any(job)) {
            return Some(Parking::Job);
        }
        let name = answer.why.rung.name();
        parkings.into_iter().find(|(rule, _)| *rule == name).map(|(_, parking)| parking)
    };
    let parked = all().filter_map(|(slot, answer)| Some((slot.clone(), parking(answer)?)));
    let mut parked: Vec<_> = parked.collect();
    parked.sort();
    let mut found = plan.parked.clone();
    found.sort();
    assert_eq!(found, parked, "slots that wait for other slots are parked");
}
