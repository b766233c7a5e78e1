//! The resource of an earlier attempt reappears. It is destroyed exactly once, and the current
//! attempt is not disturbed.

use reconciler_core::{
    desired::{ClusterShape, Policy},
    effect::{Action, CommandKind, EffectOutcome, EffectReport, Inspection, Listing, OwnedLease},
    fold::{Fact, Returned, Transition, Verdict},
    hold::{Hold, HoldCode},
    id::{AttemptId, AttemptOrdinal, Fence, ProviderName, StepId, Uuid},
    observed::{AttemptSide, ClusterState, NodeRecord, StageName},
    reconcile::{Rule, reconcile, reconcile_some},
    redact::Redacted,
    time::Millis,
};

use crate::{
    model::agrees,
    rollout::budget::{policy, web},
    support::builders::{
        FENCE, RUN, T0, at, group, in_stage, lease, owned, pending, provider, shape, slot, stage,
        state,
    },
};

/// A ready node in its third attempt.
fn third(shape: &ClusterShape, text: &str) -> NodeRecord {
    let mut record = in_stage(shape, text, stage(StageName::Dormant));
    record.attempt = attempt(&record, 3);
    record.begun = Some(FENCE);
    record
}

fn attempt(record: &NodeRecord, ordinal: u64) -> AttemptId {
    AttemptId::derive(RUN, &record.slot, record.born, AttemptOrdinal::new(ordinal))
}

/// The resource `id` of an attempt of `record`.
fn of(record: &NodeRecord, ordinal: u64, id: &str) -> OwnedLease {
    owned(&record.slot.to_string(), attempt(record, ordinal), id)
}

fn list(state: &mut ClusterState, provider: ProviderName, more: Vec<OwnedLease>, now: u64) {
    let known = state.groups().flat_map(|(_, group)| group.records());
    let known = known.flat_map(|record| record.attempts()).filter_map(|record| {
        let id = record.stage.lease()?.id.to_string();
        (record.spec.provider == provider)
            .then(|| owned(&record.slot.to_string(), record.attempt, &id))
    });
    let listing = Listing::Complete(known.chain(more).collect());
    let (grace, asked_at) = (Millis::from_secs(60), at(now));
    let listed = Fact::Listed { provider, listing, asked_at, grace, fence: FENCE };
    assert_eq!(state.fold(listed, asked_at), Verdict::Applied);
}

/// Folds the transitions of one pass and returns its commands for both attempts.
fn pass(state: &mut ClusterState, shape: &ClusterShape, now: u64) -> Vec<(AttemptSide, String)> {
    let mut plan = reconcile(state, shape, at(now));
    agrees(state, shape, at(now), &plan);
    let describe = |side, action: &Action| (side, action.kind().as_str().to_owned());
    let present = plan.per_node.iter().map(|(_, action)| describe(AttemptSide::Present, action));
    let second = plan.per_second.iter().map(|(_, action)| describe(AttemptSide::Second, action));
    let steps = present.chain(second).collect();
    for (slot, transition) in plan.take_transitions() {
        assert_eq!(state.fold(Fact::Decided { slot, transition }, at(now)), Verdict::Applied);
    }
    steps
}

#[test]
fn reappeared_resource_is_destroyed_once() {
    let shape = shape(&[("web", 2)]);
    let record = third(&shape, "web-0");
    let mut state = state([record.clone(), third(&shape, "web-1")]);
    list(&mut state, provider(), vec![of(&record, 2, "back")], 1);
    assert_eq!(pass(&mut state, &shape, 1), []);
    let back = state.record(&slot("web-0")).expect("it serves").side(AttemptSide::Second).cloned();
    let back = back.expect("the record tracks the reappeared resource");
    assert_eq!((back.attempt, back.stage.lease()), (attempt(&record, 2), Some(&lease("back"))));
    assert_eq!(state.group(&group("web")).expect("the group").orphans().count(), 0);
    assert_eq!(pass(&mut state, &shape, 1), [(AttemptSide::Second, "DestroyLease".to_owned())]);
    let (slot_0, two, command) = (slot("web-0"), back.attempt, CommandKind::DestroyLease.into());
    let sent = Fact::Dispatched {
        slot: slot_0.clone(),
        attempt: two,
        pending: pending(command, 7, at(90)),
    };
    assert_eq!(state.fold(sent, at(1)), Verdict::Applied);
    let (step, result) = (StepId::new(7), Ok(EffectOutcome::Released));
    let look = Some(Inspection::Absent);
    let report = EffectReport { step, slot: slot_0, attempt: two, command, result, look };
    assert_eq!(state.fold(Fact::Reported(report), at(2)), Verdict::Applied);
    for _ in 0..3 {
        assert_eq!(pass(&mut state, &shape, 2), []);
    }
    let serves = state.record(&slot("web-0")).expect("it serves").clone();
    assert_eq!((serves.attempt, serves.second.is_none()), (record.attempt, true));
    assert_eq!(serves.next_ordinal(), AttemptOrdinal::new(4));
    assert!(reconcile(&state, &shape, at(2)).reasons.is_empty());
}

/// A power loss has undone the removal of the second attempt, and the third is lost.
#[test]
fn exited_resource_in_the_way_is_destroyed_before_the_new_lease() {
    let shape = shape(&[("web", 1)]);
    let mut record = third(&shape, "web-0");
    record.stage = stage(StageName::New);
    let mut back = of(&record, 2, "back");

    // One that runs may be all that the slot has.
    let mut running = state([record.clone()]);
    list(&mut running, provider(), vec![back.clone()], 1);
    assert!(reconcile(&running, &shape, at(1)).is_empty());

    back.site.spent = true;
    let mut state = state([record]);
    list(&mut state, provider(), vec![back], 1);
    assert_eq!(pass(&mut state, &shape, 1), []);
    assert_eq!(pass(&mut state, &shape, 1), [(AttemptSide::Second, "DestroyLease".to_owned())]);
    let plan = reconcile(&state, &shape, at(1));
    assert_eq!(plan.reasons[0].1.rung, Rule::AwaitSecondGone(AttemptOrdinal::new(2)));
}

/// This includes a pass that was triggered by another slot.
#[test]
fn reappeared_resource_is_found_among_steady_slots() {
    let shape = shape(&[("web", 200)]);
    for index in [0, 63, 64, 130, 199] {
        let records = (0..200).map(|n| third(&shape, &format!("web-{n}")));
        let mut state = state(records);
        let record = state.record(&slot(&format!("web-{index}"))).expect("it").clone();
        list(&mut state, provider(), vec![of(&record, 1, "back")], 1);
        let whole = reconcile(&state, &shape, at(1));
        agrees(&state, &shape, at(1), &whole);
        assert_eq!(whole.transitions.len(), 1, "{index}");
        let some = reconcile_some(&state, &shape, at(1), &[slot("web-7")].into());
        assert_eq!(some.transitions, whole.transitions, "{index}");
    }
}

/// This covers foreign resources, future attempts and newer fences. Nothing is destroyed either
/// while the slot is held or has no ready attempt.
#[test]
fn resource_not_proven_to_be_superseded_is_left_alone() {
    let shape = shape(&[("web", 1)]);
    let record = third(&shape, "web-0");
    let hold = Hold { code: HoldCode::CrashLoop, text: Redacted::new("often"), since: T0 };
    let newer = |mut owned: OwnedLease| {
        owned.fence = Fence::new(FENCE.get() + 1);
        owned
    };
    let older = |record: &mut NodeRecord| record.begun = Some(Fence::new(FENCE.get() + 1));
    let to_foreign = |mut owned: OwnedLease| {
        owned.attempt = Uuid::from_bytes([9; 16]);
        owned
    };
    let with = |change: &dyn Fn(&mut NodeRecord)| {
        let mut record = record.clone();
        change(&mut record);
        record
    };
    let is_going = |record: NodeRecord, owned: OwnedLease| {
        let mut state = state([record]);
        list(&mut state, provider(), vec![owned], 1);
        let plan = reconcile(&state, &shape, at(1));
        agrees(&state, &shape, at(1), &plan);
        plan.reasons.iter().any(|(_, reason)| matches!(reason.rung, Rule::CameBack(_)))
    };
    let back = || of(&record, 2, "back");
    assert!(is_going(record.clone(), back()));
    assert!(!is_going(record.clone(), to_foreign(back())));
    assert!(!is_going(record.clone(), newer(back())));
    // From a lost journal whose ordinals this journal reuses.
    assert!(!is_going(with(&older), back()));
    assert!(!is_going(with(&|record| record.begun = None), back()));
    assert!(!is_going(record.clone(), of(&record, 4, "back")));
    assert!(!is_going(with(&|record| record.hold = Some(Box::new(hold.clone()))), back()));
    assert!(!is_going(with(&|record| record.stage = stage(StageName::BootstrapRunning)), back()));
}

#[test]
fn held_group_destroys_nothing_until_released() {
    let shape = shape(&[("web", 1)]);
    let record = third(&shape, "web-0");
    let text = Redacted::new("unread");
    let hold = Hold { code: HoldCode::PlanningIncomplete, text, since: T0 };
    let mut fleet = ClusterState::restore([record.clone()], [(group("web"), hold)], T0);
    list(&mut fleet, provider(), vec![of(&record, 1, "back")], 1);
    let plan = reconcile(&fleet, &shape, at(1));
    assert!(plan.is_empty(), "{plan:?}");
}

#[test]
fn reappeared_resource_is_destroyed_at_its_original_provider() {
    let shape = shape(&[("web", 1)]);
    let record = third(&shape, "web-0");
    let mut state = state([record.clone()]);
    let elsewhere: ProviderName = "elsewhere".parse().expect("a name");
    list(&mut state, elsewhere.clone(), vec![of(&record, 1, "back")], 1);
    assert_eq!(pass(&mut state, &shape, 1), []);
    let serves = state.record(&slot("web-0")).expect("it serves").clone();
    let back = serves.side(AttemptSide::Second).expect("the reappeared attempt");
    assert_eq!((&back.spec.provider, &serves.spec.provider), (&elsewhere, &provider()));
    assert_eq!(back.revision, back.spec.revision());
}

/// It is destroyed first, even if it has the update's target revision.
#[test]
fn reappeared_resource_never_becomes_a_candidate() {
    let policy: Policy = policy(1, 0);
    let (old, new) = (web(1, 1, "v1", &policy), web(2, 1, "v2", &policy));
    let record = third(&old, "web-0");
    let mut state = state([record.clone()]);
    list(&mut state, provider(), vec![of(&record, 2, "back")], 1);
    assert_eq!(pass(&mut state, &new, 1), []);
    assert_eq!(pass(&mut state, &new, 1), [(AttemptSide::Second, "DestroyLease".to_owned())]);
    let look = Inspection::Absent;
    let two = attempt(&record, 2);
    let seen = Fact::Looked {
        slot: slot("web-0"),
        attempt: two,
        look,
        visibility: Millis::ZERO,
        idle: None,
    };
    assert_ne!(state.fold(seen, at(2)), Verdict::Illegal);
}

#[test]
fn unproven_copy_of_an_attempt_is_an_orphan() {
    let shape = shape(&[("web", 1)]);
    let record = third(&shape, "web-0");
    for ordinal in [2, 3] {
        let mut state = state([record.clone()]);
        let mut copy = of(&record, ordinal, "mine");
        copy.site.unproven = true;
        list(&mut state, provider(), vec![copy], 1);
        for now in 1..4 {
            assert_eq!(pass(&mut state, &shape, now), []);
        }
        let web = state.group(&group("web")).unwrap();
        assert_eq!((web.strays(), web.held(), web.seconds()), (1, 0, 0));
    }
}

#[test]
fn earlier_attempts_are_cleaned_up_one_at_a_time() {
    let shape = shape(&[("web", 1)]);
    let record = third(&shape, "web-0");
    let mut state = state([record.clone()]);
    list(&mut state, provider(), vec![of(&record, 1, "old-1"), of(&record, 2, "old-2")], 10);
    let wanted = shape.group(&group("web")).expect("the group");
    let back = |ordinal| {
        let spec = shape.stamp(wanted, slot("web-0"), record.born, AttemptOrdinal::new(ordinal));
        Transition::ComeBack(Box::new(Returned { spec, lease: lease(&format!("old-{ordinal}")) }))
    };
    let mut fold =
        |transition| state.fold(Fact::Decided { slot: slot("web-0"), transition }, at(20));
    assert_eq!(fold(Transition::Beside(Box::new(back(1)))), Verdict::Illegal);
    assert_eq!(fold(back(3)), Verdict::Illegal);
    assert_eq!(fold(back(1)), Verdict::Applied);
    assert_eq!(fold(back(2)), Verdict::Illegal);
    let left: Vec<_> = state.group(&group("web")).expect("the group").orphans().collect();
    assert_eq!(left, [(&provider(), &of(&record, 2, "old-2"))]);
}
