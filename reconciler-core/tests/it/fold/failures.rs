//! How a failure affects later attempts: backoff, crash loops and holds.

use reconciler_core::{
    desired::{ClusterShape, Policy, RestartPolicy},
    effect::{CommandKind, EffectOutcome, ExitStatus, FailureClass, Inspection},
    fold::{EventKind, Fact, Transition, Verdict},
    hold::{Hold, HoldCode},
    id::SessionId,
    observed::{
        Backoff, ClusterState, DeleteReason, Deletion, NodeStage, ProviderMetadata, StageName,
    },
    reconcile::reconcile,
    redact::Redacted,
    time::{Millis, Timestamp},
};

use crate::{
    properties::invariants::journaled,
    support::builders::{
        T0, ambiguous, at, definite, dispatch, in_stage, inspected, lease, of, reported, shape,
        shape_with, slot, stage, state,
    },
};

const SLOT: &str = "web-0";

fn policy(jitter_percent: u32) -> Policy {
    let restart = RestartPolicy { jitter_percent, attempts: 100, ..RestartPolicy::default() };
    Policy { restart, ..Policy::default() }
}

fn one(policy: &Policy) -> ClusterShape {
    shape_with(1, &[("web", 1, "v1")], policy)
}

fn at_stage(policy: &Policy, name: StageName) -> ClusterState {
    state([in_stage(&one(policy), SLOT, stage(name))])
}

fn exit(state: &mut ClusterState, now: Timestamp) -> Verdict {
    let attempt = of(state, SLOT).attempt;
    let (status, tail) = (ExitStatus::Code(3), Redacted::new("out of memory"));
    state.fold(
        Fact::Exited {
            slot: slot(SLOT),
            attempt,
            workload: ProviderMetadata::default(),
            status,
            tail,
        },
        now,
    )
}

fn decided(state: &mut ClusterState, transition: Transition, now: Timestamp) {
    let fact = Fact::Decided { slot: slot(SLOT), transition };
    assert_eq!(state.fold(fact, now), Verdict::Applied);
}

/// Cleans up a failed attempt and starts the next one as early as allowed.
fn next_attempt(state: &mut ClusterState, shape: &ClusterShape, mut now: Timestamp) -> Timestamp {
    for _ in 0..8 {
        let mut plan = reconcile(state, shape, now);
        let kind = plan.per_node.first().map(|(_, command)| command.kind());
        if kind == Some(CommandKind::CreateLease.into()) {
            return now;
        }
        if let Some(kind) = kind {
            let _sent = dispatch(state, SLOT, kind, 1, now);
            let gone = Err(definite(FailureClass::NotFound));
            assert_eq!(reported(state, SLOT, 1, gone, now), Verdict::Applied);
        } else if plan.is_empty() {
            now = plan.requeue_at.expect("a time to wait for");
        }
        for (_, transition) in plan.take_transitions() {
            decided(state, transition, now);
        }
    }
    panic!("the next attempt never starts");
}

/// The backoff delays after `n` consecutive failures.
fn delays(policy: &Policy, n: usize) -> Vec<u64> {
    let shape = one(policy);
    let mut state = at_stage(policy, StageName::New);
    let mut now = at(0);
    let fail = |_| {
        let _sent = dispatch(&mut state, SLOT, CommandKind::CreateLease, 1, now);
        let refused = Err(definite(FailureClass::Capacity));
        let _failed = reported(&mut state, SLOT, 1, refused, now);
        let next = next_attempt(&mut state, &shape, now);
        let delay = next.since(now).get();
        now = next;
        delay
    };
    (0..n).map(fail).collect()
}

#[test]
fn failure_records_its_reason_and_time() {
    let mut state = at_stage(&policy(0), StageName::HandedOff);
    assert_eq!(exit(&mut state, at(77)), Verdict::Applied);
    let record = of(&state, SLOT);
    let NodeStage::Failed { failure, .. } = &record.stage else { panic!("{record:?}") };
    assert_eq!((failure.at, failure.class), (at(77), FailureClass::Workload));
    assert!(failure.message.as_str().contains("status 3"), "{}", failure.message);
    assert!(failure.message.as_str().contains("out of memory"), "{}", failure.message);
}

#[test]
fn delays_double_up_to_the_cap() {
    let want = [1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 60_000, 60_000];
    assert_eq!(delays(&policy(0), 8), want);
}

#[test]
fn jitter_is_bounded_and_deterministic() {
    let (plain, jittered) = (delays(&policy(0), 8), delays(&policy(50), 8));
    for (full, less) in plain.iter().zip(&jittered) {
        assert!((full / 2..=*full).contains(less), "{less} of {full}");
    }
    assert_ne!(plain, jittered);
    assert_eq!(delays(&policy(50), 8), jittered);
    assert_eq!(delays(&policy(5_000), 8), jittered, "jitter is capped at 50%");
}

#[test]
fn first_failure_of_a_stable_node_restarts_at_once() {
    let policy = policy(0);
    let mut state = at_stage(&policy, StageName::Dormant);
    let _failed = exit(&mut state, at(5));
    assert_eq!(next_attempt(&mut state, &one(&policy), at(5)), at(5));
    assert_eq!((of(&state, SLOT).backoff.failures, of(&state, SLOT).backoff.delays), (1, 0));
    let _sent = dispatch(&mut state, SLOT, CommandKind::CreateLease, 1, at(6));
    let _failed = reported(&mut state, SLOT, 1, Err(definite(FailureClass::Capacity)), at(6));
    assert_eq!(next_attempt(&mut state, &one(&policy), at(6)), at(1_006));
}

#[test]
fn failure_count_resets_only_after_the_stable_time() {
    let shape = one(&policy(0));
    let mut record = in_stage(&shape, SLOT, stage(StageName::HandedOff));
    record.backoff = Backoff { failures: 3, delays: 3, not_before: None };
    let mut ready = state([record]);
    assert_eq!(of(&ready, SLOT).backoff.failures, 3, "readiness alone does not reset the count");
    decided(&mut ready, Transition::Rest, at(10_000));
    assert_eq!(of(&ready, SLOT).backoff, Backoff::default());
}

#[test]
fn backoff_deadline_survives_a_restart() {
    let policy = policy(20);
    let mut state = at_stage(&policy, StageName::HandedOff);
    let _failed = exit(&mut state, at(100));
    let set = of(&state, SLOT).backoff.not_before;
    assert!(set.is_some());
    for later in [200, 500] {
        let restored = journaled(&state, at(later));
        assert_eq!(of(&restored, SLOT).backoff.not_before, set);
        let plan = reconcile(&restored, &one(&policy), at(later));
        assert!(plan.per_node.is_empty());
    }
}

/// The pass asks to be requeued at the earliest deadline.
#[test]
fn slots_back_off_independently() {
    let shape = shape_with(1, &[("web", 2, "v1")], &policy(0));
    let gone = |text: &str, wait: u64| {
        let mut record = in_stage(&shape, text, stage(StageName::Destroyed));
        record.backoff = Backoff { failures: 1, delays: 1, not_before: Some(at(wait)) };
        record
    };
    let state = state([gone("web-0", 900), gone("web-1", 400)]);
    assert_eq!(reconcile(&state, &shape, at(0)).requeue_at, Some(at(400)));
    assert_eq!(state.next_due(), Some(at(400)));
}

#[test]
fn crash_loop_is_held_and_release_resets_the_count() {
    let policy = Policy::default();
    let shape = one(&policy);
    let mut state = at_stage(&policy, StageName::New);
    let mut now = at(0);
    for n in 1..=5 {
        let _sent = dispatch(&mut state, SLOT, CommandKind::CreateLease, 1, now);
        let refused = Err(definite(FailureClass::Capacity));
        let _failed = reported(&mut state, SLOT, 1, refused, now);
        let code = of(&state, SLOT).hold.as_ref().map(|hold| hold.code);
        assert_eq!(code, (n == 5).then_some(HoldCode::CrashLoop), "failure {n}");
        if n < 5 {
            now = next_attempt(&mut state, &shape, now);
        }
    }
    while let Some((_, transition)) = reconcile(&state, &shape, now).take_transitions().next() {
        decided(&mut state, transition, now);
    }
    let late = now.after(Millis::from_secs(1_000_000));
    assert!(reconcile(&state, &shape, late).is_empty(), "it waits for an operator");
    assert_eq!(of(&state, SLOT).stage.name(), StageName::Destroyed, "with nothing left behind");
    assert_eq!(state.fold(Fact::ReleasedSlot(slot(SLOT)), late), Verdict::Applied);
    assert_eq!(state.fold(Fact::ReleasedSlot(slot(SLOT)), late), Verdict::Unchanged);
    assert_eq!(next_attempt(&mut state, &shape, late), late);
    assert_eq!(of(&state, SLOT).backoff, Backoff::default());
}

#[test]
fn permanent_failure_is_held_at_once() {
    for class in [FailureClass::Invalid, FailureClass::Auth] {
        let mut state = at_stage(&policy(0), StageName::New);
        let _sent = dispatch(&mut state, SLOT, CommandKind::CreateLease, 1, at(0));
        let _failed = reported(&mut state, SLOT, 1, Err(definite(class)), at(0));
        let hold = of(&state, SLOT).hold.clone().expect("a hold");
        assert_eq!(hold.code, HoldCode::Refused);
        assert!(!hold.text.as_str().is_empty());
    }
}

/// The hold quotes the provider. Cleanup resumes on release, and the hold ends when nothing is
/// left.
#[test]
fn permanently_refused_cleanup_holds_the_slot() {
    let shape = shape(&[("web", 1)]);
    for (class, held) in [
        (FailureClass::Invalid, true),
        (FailureClass::Auth, true),
        (FailureClass::Unavailable, false),
    ] {
        let mut record = in_stage(&shape, "web-0", stage(StageName::EndpointKnown));
        record.deletion = Some(Deletion { reason: DeleteReason::Undesired, since: T0 });
        let mut state = state([record]);
        let _sent = dispatch(&mut state, "web-0", CommandKind::DestroyLease, 1, at(0));
        let _logged = reported(&mut state, "web-0", 1, Err(definite(class)), at(0));
        let record = of(&state, "web-0");
        let code = record.hold.as_ref().map(|hold| hold.code);
        assert_eq!(code, held.then_some(HoldCode::CleanupRefused), "{class:?}");
        assert_eq!(record.retry.is_some(), !held, "{class:?}");
        let plan = reconcile(&state, &shape.emptied(), at(100_000));
        assert_eq!(plan.per_node.is_empty(), held, "a held cleanup is not retried");
        assert!(record.stage.lease().is_some(), "the lease is not forgotten");
        if !held {
            continue;
        }
        let _released = state.fold(Fact::ReleasedSlot(slot("web-0")), at(1));
        let again = reconcile(&state, &shape.emptied(), at(1));
        assert_eq!(crate::support::builders::command(&again), Some(CommandKind::DestroyLease));
        let _sent = dispatch(&mut state, "web-0", CommandKind::DestroyLease, 2, at(1));
        let _logged = reported(&mut state, "web-0", 2, Err(definite(class)), at(1));
        let _gone = inspected(&mut state, "web-0", Inspection::Absent, at(2));
        let transition = Transition::MarkDestroyed;
        let _over = state.fold(Fact::Decided { slot: slot("web-0"), transition }, at(2));
        assert_eq!(of(&state, "web-0").hold, None, "the hold ends with the cleanup");
    }
}

#[test]
fn refused_cleanup_does_not_clear_a_crash_loop() {
    let shape = shape(&[("web", 1)]);
    let mut record = in_stage(&shape, "web-0", stage(StageName::New));
    record.deletion = Some(Deletion { reason: DeleteReason::Failed, since: T0 });
    record.backoff.failures = record.policy.restart.attempts;
    let text = Redacted::new("refused");
    record.hold = Some(Box::new(Hold { code: HoldCode::CleanupRefused, text, since: T0 }));
    let mut state = state([record]);
    let transition = Transition::MarkDestroyed;
    let _over = state.fold(Fact::Decided { slot: slot("web-0"), transition }, at(2));
    let code = of(&state, "web-0").hold.as_ref().map(|hold| hold.code);
    assert_eq!(code, Some(HoldCode::CrashLoop));
}

#[test]
fn only_a_failed_step_records_a_failure_kind() {
    let limited = FailureClass::RateLimited { retry_after: Millis::from_secs(1) };
    for (result, want) in [
        (Err(definite(FailureClass::Quota)), Some("quota/definite")),
        (Err(definite(limited)), Some("rate-limited/definite")),
        (Err(ambiguous(FailureClass::Unavailable)), Some("unavailable/ambiguous")),
        (Ok(EffectOutcome::Leased { lease: lease("l-1"), endpoint: None }), None),
    ] {
        let mut state = at_stage(&policy(0), StageName::New);
        let _sent = dispatch(&mut state, SLOT, CommandKind::CreateLease, 1, at(0));
        let _logged = reported(&mut state, SLOT, 1, result, at(1));
        let recorded = state.take_settled().remove(0).failure.map(|kind| kind.to_string());
        assert_eq!(recorded.as_deref(), want);
    }
}

#[test]
fn lookup_of_a_missing_lease_fails_the_attempt() {
    for (class, gone) in [(FailureClass::NotFound, true), (FailureClass::Unavailable, false)] {
        let mut state = at_stage(&policy(0), StageName::LeaseCreated);
        let _sent = dispatch(&mut state, SLOT, CommandKind::LookupEndpoint, 1, at(0));
        let _logged = reported(&mut state, SLOT, 1, Err(definite(class)), at(1));
        let record = of(&state, SLOT);
        assert_eq!(record.stage.lease().is_none(), gone, "{class:?}");
        assert_eq!(record.stage.name() == StageName::Failed, gone, "{class:?}");
    }
}

#[test]
fn unusable_lease_is_a_failure_only_at_its_first_start() {
    for (session, failures) in [(1, 1), (2, 0)] {
        let mut record = in_stage(&one(&policy(0)), SLOT, stage(StageName::EndpointKnown));
        record.next_session = SessionId::new(session);
        let mut state = state([record]);
        let _sent = dispatch(&mut state, SLOT, CommandKind::StartBootstrap, 1, at(0));
        let _logged = reported(&mut state, SLOT, 1, Err(definite(FailureClass::NotFound)), at(1));
        let record = of(&state, SLOT);
        let reason = record.deletion.map(|deletion| deletion.reason);
        assert_eq!(record.backoff.failures, failures);
        assert_eq!(reason, (failures == 0).then_some(DeleteReason::Rerun));
    }
}

#[test]
fn postponed_step_is_repeated_without_a_failure_or_a_pause() {
    let later = definite(FailureClass::RateLimited { retry_after: Millis::ZERO });
    for (name, command) in [
        (StageName::New, CommandKind::CreateLease),
        (StageName::EndpointKnown, CommandKind::StartBootstrap),
        (StageName::SwactorJoined, CommandKind::BootstrapConvergenceObserved),
    ] {
        let (mut state, mut events) = (at_stage(&policy(0), name), 0);
        for step in 1..=20 {
            let now = at(step * 20_000);
            let _sent = dispatch(&mut state, SLOT, command, step, now);
            let logged = reported(&mut state, SLOT, step, Err(later.clone()), now);
            assert_eq!(logged, Verdict::Applied);
            let notes = state.take_notes();
            events +=
                notes.iter().filter(|it| matches!(it.what, EventKind::Failure { .. })).count();
            let record = of(&state, SLOT);
            let retry = record.retry.as_deref().unwrap();
            assert!(now < retry.at && retry.at <= now.after(Millis::from_secs(15)), "{retry:?}");
            assert_eq!((&retry.message, record.stage.name()), (&later.message, name));
            assert_eq!((record.backoff.failures, &record.hold), (0, &None));
        }
        assert_eq!(events, 1);
        assert!(state.providers().values().all(|provider| provider.paused_until.is_none()));
    }
}
