//! Boundary cases of the rules: exact times, and each branch of a compound condition.

use reconciler_core::{
    desired::DesiredRunState,
    drift::refusals,
    effect::{CommandKind, FailureClass, Listing},
    fold::{Fact, Transition, Verdict},
    hold::{Hold, HoldCode},
    id::{AttemptOrdinal, Fence, Uuid},
    observed::{
        ClusterState, DeleteReason, Deletion, NodeRecord, NodeStage, Remains, Retry, StageName,
        SurgeAttempt, next_due,
    },
    plan::Scope,
    reconcile::{explain, reconcile, reconcile_node, standing},
    redact::Redacted,
    time::{Millis, Timestamp},
};

use crate::{
    plan::steps::plan_of,
    rollout::budget::{policy, web},
    support::{
        builders::{
            FENCE, RUN, T0, at, command, decide, failure, fleet, group, in_stage, lease, of, owned,
            pending, powered, provider, record, shape, shape_with, slot, stage, state,
        },
        world::GRACE,
    },
};

#[test]
fn wait_ends_exactly_at_its_deadline() {
    let shape = shape(&[("web", 1)]);
    let until = at(5_000);
    let mut backing_off = record(&shape, "web-0");
    backing_off.backoff.not_before = Some(until);
    let mut trying_again = record(&shape, "web-0");
    trying_again.retry =
        Some(Box::new(Retry { tries: 1, at: until, message: Redacted::new("no") }));
    let mut gone = in_stage(&shape, "web-0", stage(StageName::Destroyed));
    gone.backoff.not_before = Some(until);
    for waiting in [&backing_off, &trying_again] {
        assert_eq!(command(&decide(waiting, &shape, at(4_999))), None);
        assert_eq!(command(&decide(waiting, &shape, until)), Some(CommandKind::CreateLease));
        assert_eq!(command(&decide(waiting, &shape, at(5_001))), Some(CommandKind::CreateLease));
    }
    assert!(decide(&gone, &shape, at(4_999)).is_empty());
    assert_eq!(decide(&gone, &shape, until).transitions.len(), 1, "the next attempt starts");
    let mut paused = state([record(&shape, "web-0")]);
    let limited = FailureClass::RateLimited { retry_after: Millis::from_secs(5) };
    let _sent =
        crate::support::builders::dispatch(&mut paused, "web-0", CommandKind::CreateLease, 1, T0);
    let refused = Err(crate::support::builders::definite(limited));
    let _refused = crate::support::builders::reported(&mut paused, "web-0", 1, refused, T0);
    let least = |ms| paused.providers()[&provider()].paused_until.map(|p| p.after(Millis::new(ms)));
    let over = least(0).expect("a pause");
    let before = Timestamp::from_millis(over.as_millis() - 1);
    assert_eq!(command(&reconcile(&paused, &shape, before)), None);
    assert_eq!(command(&reconcile(&paused, &shape, over)), Some(CommandKind::CreateLease));
}

#[test]
fn outdated_or_failed_node_takes_only_deletion_steps() {
    let wanted = shape(&[("web", 1)]);
    let spec = wanted.expand().remove(0);
    let kind = |record: &NodeRecord| reconcile_node(record, &spec, RUN, T0).map(|a| a.kind());
    let create = Some(CommandKind::CreateLease.into());
    assert_eq!(kind(&record(&wanted, "web-0")), create);
    let other = shape_with(1, &[("web", 1, "v2")], &reconciler_core::desired::Policy::default());
    assert_eq!(kind(&record(&other, "web-0")), None);
    let mut failed = in_stage(&wanted, "web-0", stage(StageName::Failed));
    assert_eq!(kind(&failed), None);
    failed.deletion = Some(Deletion { reason: DeleteReason::Failed, since: T0 });
    assert!(kind(&failed).is_some());
}

/// It must not be running, being deleted, failed or destroyed.
#[test]
fn stopped_node_converges_only_when_idle() {
    let shape = shape(&[("web", 2)]);
    let (lease, failure) = (lease("l-1"), failure(FailureClass::Workload));
    let mut cases: Vec<(NodeRecord, bool)> = StageName::ALL
        .map(|name| {
            let stopped = [StageName::New, StageName::LeaseCreated, StageName::EndpointKnown];
            let mut record = in_stage(&shape, "web-0", stage(name));
            let asks = name == StageName::LeaseRequested;
            record.pending = asks.then(|| pending(CommandKind::CreateLease, 1, at(1_000)));
            (record, stopped.contains(&name))
        })
        .into();
    // An attempt that failed before it ran and still has a lease does not count as stopped.
    let failed = NodeStage::Failed { failure, remains: Remains::Lease { lease } };
    cases.push((in_stage(&shape, "web-0", failed), false));
    let mut going = in_stage(&shape, "web-0", stage(StageName::EndpointKnown));
    going.deletion = Some(Deletion { reason: DeleteReason::Undesired, since: T0 });
    cases.push((going, false));
    let one_off = powered(&shape, "web", |power: &DesiredRunState| power.switched_slot(0, true, 2));
    let all_off = powered(&shape, "web", |power: &DesiredRunState| power.switched(true));
    for (record, stopped) in cases {
        for (shape, other) in [(&one_off, StageName::Dormant), (&all_off, StageName::EndpointKnown)]
        {
            let other = in_stage(shape, "web-1", stage(other));
            let seen = standing(&state([record.clone(), other]), shape).converged;
            assert_eq!(seen, stopped, "{:?} {:?}", record.stage, record.deletion);
        }
        let other = in_stage(&one_off, "web-1", stage(StageName::BootstrapRunning));
        assert!(!standing(&state([record, other]), &one_off).converged, "the other is not ready");
    }
}

#[test]
fn listing_from_before_a_reap_creates_no_orphan() {
    for (asked, strays) in [(50, 0), (100, 0), (101, 1)] {
        let wanted = shape(&[("web", 2)]);
        let gone = in_stage(&wanted, "web-1", stage(StageName::Destroyed));
        let mut state = state([in_stage(&wanted, "web-0", stage(StageName::Dormant)), gone]);
        let left = owned("web-1", of(&state, "web-1").attempt, "l-2");
        let kept = owned("web-0", of(&state, "web-0").attempt, "l-1");
        let reap = Fact::Decided { slot: slot("web-1"), transition: Transition::Reap };
        assert_eq!(state.fold(reap, at(100)), Verdict::Applied);
        let (provider, listing) = (provider(), Listing::Complete(vec![kept, left]));
        let (asked_at, grace) = (at(asked), GRACE);
        let listed = Fact::Listed { provider, listing, asked_at, grace, fence: FENCE };
        let _listed = state.fold(listed, at(200));
        let group = state.group(&group("web")).expect("the group");
        assert_eq!(group.orphans().count(), strays, "asked at {asked}");
    }
}

#[test]
fn candidate_needs_a_free_surge_position_and_a_higher_ordinal() {
    let wanted = web(2, 1, "v2", &policy(1, 0));
    let mut state =
        state([in_stage(&web(1, 1, "v1", &policy(1, 0)), "web-0", stage(StageName::Dormant))]);
    let spec = |ordinal| {
        let group = wanted.group(&group("web")).expect("the group");
        let ordinal = AttemptOrdinal::new(ordinal);
        Box::new(wanted.stamp(group, slot("web-0"), wanted.generation, ordinal))
    };
    let mut fold =
        |transition| state.fold(Fact::Decided { slot: slot("web-0"), transition }, at(1));
    let beside = |transition| Transition::Beside(Box::new(transition));
    assert_eq!(fold(Transition::Candidate(spec(1))), Verdict::Illegal, "its ordinal is used");
    assert_eq!(fold(Transition::Candidate(spec(2))), Verdict::Applied);
    assert_eq!(
        fold(Transition::Candidate(spec(3))),
        Verdict::Illegal,
        "there is already a candidate"
    );
    assert_eq!(fold(beside(Transition::Candidate(spec(3)))), Verdict::Illegal);
    assert_eq!(fold(beside(Transition::Insert(spec(3)))), Verdict::Illegal);
    assert_eq!(fold(beside(Transition::Promote)), Verdict::Illegal);
    assert_eq!(
        fold(beside(Transition::Restart(spec(3)))),
        Verdict::Illegal,
        "the candidate is not destroyed"
    );
    let gone = beside(Transition::BeginDelete(DeleteReason::Failed));
    assert_eq!(fold(gone), Verdict::Applied);
    assert_eq!(fold(beside(Transition::MarkDestroyed)), Verdict::Applied);
    assert_eq!(
        fold(beside(Transition::Restart(spec(2)))),
        Verdict::Illegal,
        "the ordinal was already used"
    );
    assert_eq!(fold(beside(Transition::Restart(spec(3)))), Verdict::Applied);
}

#[test]
fn candidate_needs_an_existing_record() {
    let wanted = shape(&[("web", 1)]);
    let spec = || Box::new(wanted.expand().remove(0));
    let mut state = state([]);
    let mut fold =
        |transition| state.fold(Fact::Decided { slot: slot("web-0"), transition }, at(1));
    let beside = |transition| Transition::Beside(Box::new(transition));
    assert_eq!(fold(beside(Transition::Insert(spec()))), Verdict::Illegal);
    assert_eq!(fold(beside(Transition::Restart(spec()))), Verdict::Stale);
    assert_eq!(fold(Transition::Candidate(spec())), Verdict::Stale);
    assert_eq!(fold(Transition::Insert(spec())), Verdict::Applied);
}

#[test]
fn only_a_higher_fence_means_a_newer_controller() {
    let shape = shape(&[("web", 1)]);
    let mut state = state([in_stage(&shape, "web-0", NodeStage::New)]);
    let mut stray = owned("web-0", of(&state, "web-0").attempt, "l-9");
    stray.attempt = Uuid::from_bytes([9; 16]);
    let (provider, listing) = (provider(), Listing::Complete(vec![stray]));
    let (now, grace) = (at(600_000), GRACE);
    let _listed =
        state.fold(Fact::Listed { provider, listing, asked_at: now, grace, fence: FENCE }, now);
    assert_eq!(refusals(&state, Some(FENCE)).len(), 0);
    assert_eq!(refusals(&state, None).len(), 0);
    assert_eq!(refusals(&state, Some(Fence::new(FENCE.get() - 1))).len(), 1);
}

#[test]
fn plan_says_why_a_node_is_removed() {
    let observed = |shape| {
        state(["web-0", "web-1"].map(|text| in_stage(shape, text, stage(StageName::Dormant))))
    };
    let two = shape(&[("db", 0), ("web", 2)]);
    let cases = [
        (shape(&[("db", 0)]), "group removed from the configuration"),
        (shape(&[("db", 0), ("web", 0)]), "group scaled to zero"),
        (shape(&[("db", 0), ("web", 1)]), "group scaled down"),
    ];
    for (target, why) in cases {
        let plan = plan_of(&observed(&two), &target, Scope::All, T0);
        let last = plan.changes.iter().find(|change| change.slot == slot("web-1"));
        assert_eq!(last.map(|change| change.why), Some(why));
    }
}

#[test]
fn only_an_existing_hold_has_a_start_time() {
    let shape = shape(&[("web", 1)]);
    let explained = |record: NodeRecord| {
        let state = state([record]);
        let plan = reconcile(&state, &shape, T0);
        let reason = plan.reasons.first().map(|(_, reason)| reason);
        let facts = explain(&slot("web-0"), reason, &state, &shape, T0).facts;
        facts.into_iter().map(|(name, _)| name).collect::<Vec<_>>()
    };
    let mut held = in_stage(&shape, "web-0", stage(StageName::Destroyed));
    let text = Redacted::new("five times");
    held.hold = Some(Box::new(Hold { code: HoldCode::CrashLoop, text, since: T0 }));
    let broken = in_stage(&shape, "web-0", NodeStage::LeaseRequested);
    assert!(explained(held).iter().any(|name| name.contains("since") && *name != "since"));
    let names = explained(broken);
    assert!(names.contains(&"hold") && names.contains(&"because"), "{names:?}");
    assert!(!names.iter().any(|name| name.contains("since") && *name != "since"), "{names:?}");
}

#[test]
fn group_needs_a_restart_if_any_slot_does() {
    let shape = shape(&[("web", 2)]);
    let state = state(["web-0", "web-1"].map(|t| in_stage(&shape, t, stage(StageName::Dormant))));
    let behind = |power: &DesiredRunState| {
        state.group(&group("web")).is_some_and(|group| group.is_behind(power))
    };
    assert!(!behind(&DesiredRunState::default()));
    assert!(behind(&DesiredRunState::default().restarted()));
    assert!(behind(&DesiredRunState::default().restarted_slot(1)));
    assert!(!behind(&DesiredRunState::default().restarted_slot(7)), "there is no such slot");
}

/// Times recorded ahead of the clock count from now.
#[test]
fn due_times_fire_again_after_the_clock_goes_back() {
    let mut state = fleet("web-0 #1 v1 handed-off since=+0 lease=l-1 member=1 stable=+10000");
    assert_eq!(state.next_due(), Some(at(10_000)));
    state.mark_due(at(10_000));
    assert_eq!(state.next_due(), None);
    state.mark_due(at(1));
    assert_eq!(state.next_due(), Some(at(10_000)));
    assert!(state.take_dirty().contains(&slot("web-0")));
}

/// The record is reaped at 100 s, the clock moves to `now`, and a listing is requested at `asked`.
#[test]
fn reap_time_ahead_of_the_clock_counts_as_now() {
    for (now, asked, strays) in
        [(50, 50, 0), (50, 51, 1), (100, 100, 0), (100, 101, 1), (150, 100, 0)]
    {
        let wanted = shape(&[("web", 1)]);
        let mut state = state([in_stage(&wanted, "web-0", stage(StageName::Destroyed))]);
        let left = owned("web-0", of(&state, "web-0").attempt, "l-2");
        let reap = Fact::Decided { slot: slot("web-0"), transition: Transition::Reap };
        state.mark_due(at(100_000));
        assert_eq!(state.fold(reap, at(100_000)), Verdict::Applied);
        state.mark_due(at(now * 1_000));
        let (provider, listing) = (provider(), Listing::Complete(vec![left]));
        let (asked_at, grace) = (at(asked * 1_000), GRACE);
        let _listed =
            state.fold(Fact::Listed { provider, listing, asked_at, grace, fence: FENCE }, asked_at);
        let seen = state.group(&group("web")).expect("the group").orphans().count();
        assert_eq!(seen, strays, "the clock at {now} s, asked at {asked} s");
    }
}

#[test]
fn step_dependencies_are_sorted() {
    use reconciler_core::desired::{GateCondition, GroupKind};
    let (a, z) = (("a", GateCondition::Ready), ("z", GateCondition::Ready));
    let waits = [
        (vec![a], vec!["a-0", "m-0"]),
        (vec![z], vec!["m-0", "z-0"]),
        (vec![a, z], vec!["a-0", "m-0", "z-0"]),
    ];
    for (after, wanted) in waits {
        let shape = |generation, image| {
            let kind = GroupKind::Service;
            let groups: [crate::support::builders::Gated<'_>; 3] =
                [("a", 1, kind, &[]), ("m", 1, kind, &after), ("z", 1, kind, &[])];
            crate::support::builders::gated(generation, image, &groups).expect("a shape")
        };
        let base = shape(1, "v1");
        let observed = state(
            ["a-0", "m-0", "z-0"].map(|text| in_stage(&base, text, stage(StageName::Dormant))),
        );
        let plan = plan_of(&observed, &shape(2, "v2"), Scope::All, T0);
        let explained = plan
            .steps
            .iter()
            .map(|step| step.after.iter().map(|key| key.slot.to_string()).collect::<Vec<_>>());
        let explained: Vec<_> = explained.collect();
        assert!(explained.iter().any(|slots| *slots == wanted), "{explained:#?}");
        assert!(plan.steps.iter().all(|step| step.after.windows(2).all(|two| two[0] < two[1])));
    }
}

#[test]
fn listing_hold_ends_with_the_last_node() {
    let wanted = shape(&[("web", 2)]);
    let gone = ["web-0", "web-1"].map(|text| in_stage(&wanted, text, stage(StageName::Destroyed)));
    let text = Redacted::new("nine of ten are said to be gone");
    let hold = Hold { code: HoldCode::Implausible, text, since: T0 };
    let mut state = ClusterState::restore(gone, [(group("web"), hold)], T0);
    for (text, held) in [("web-0", true), ("web-1", false)] {
        let reap = Fact::Decided { slot: slot(text), transition: Transition::Reap };
        assert_eq!(state.fold(reap, at(1)), Verdict::Applied);
        let group = state.group(&group("web")).expect("the group");
        assert_eq!(group.hold().is_some(), held, "after {text}");
    }
}

/// A surge attempt is still inspected on its own schedule.
#[test]
fn cleanup_ignores_stage_deadlines() {
    let wanted = shape(&[("web", 1)]);
    for name in StageName::ALL {
        let mut record = in_stage(&wanted, "web-0", stage(name));
        record.deletion = Some(Deletion { reason: DeleteReason::Undesired, since: T0 });
        assert_eq!(next_due(&record, T0), None, "{name:?}");
    }
    let mut record = in_stage(&wanted, "web-0", stage(StageName::Dormant));
    let candidate = in_stage(&wanted, "web-0", stage(StageName::Dormant));
    let look_at = Some(at(5_000));
    record.second = Some(Box::new(SurgeAttempt { look_at, ..SurgeAttempt::new(candidate) }));
    let mut state = state([record]);
    for (now, due) in [(4_999, Some(at(5_000))), (5_000, None), (5_001, None)] {
        state.mark_due(at(now));
        assert_eq!(state.next_due(), due, "{now}");
    }
}
