//! Operations that were handed over for rollback: the attempts to inspect first, and the cases that
//! need manual recovery.

use reconciler_core::{
    desired::{HookPoint, Hooks, Policy, Probes},
    effect::CommandKind,
    fold::Fact,
    hold::{Hold, HoldCode},
    id::AttemptOrdinal,
    observed::{
        Backoff, ClusterState, Hooked, NodeRecord, Prior, RollbackUnavailable, Rollout, StageName,
        SurgeAttempt,
    },
    reconcile::RolloutChange,
    redact::Redacted,
    saga::{ManualRecoveryReason, doubtful, manual_recovery_reason},
    time::Millis,
};

use crate::{
    rollout::budget::web,
    support::builders::{T0, ambiguity, at, group, in_stage, node_spec, shape, slot, stage, state},
};

fn one(change: impl FnOnce(&mut NodeRecord)) -> ClusterState {
    let mut record = in_stage(&shape(&[("web", 1)]), "web-0", stage(StageName::Dormant));
    change(&mut record);
    state([record])
}

fn left(state: &ClusterState) -> Option<(HoldCode, String)> {
    let seen = state.group(&group("web")).map(AsRef::as_ref);
    let left = manual_recovery_reason(seen, state.rollout(&group("web")));
    left.map(|ManualRecoveryReason { code, text }| (code, text))
}

fn begin() -> RolloutChange {
    let of = |image: &str| {
        let shape = web(1, 1, image, &Policy::default());
        shape.group(&group("web")).expect("a group").revision
    };
    let prior = Prior {
        revision: of("v1"),
        spec: node_spec("v1").into(),
        probes: Probes::default(),
        hooks: Hooks::default(),
    };
    let patience = Millis::from_secs(60);
    RolloutChange::Begin {
        target: of("v2"),
        prior: Some(Box::new(prior)),
        reverts: false,
        patience,
    }
}

fn fold(state: &mut ClusterState, change: RolloutChange) {
    let _verdict = state.fold(Fact::Rollout { group: group("web"), change }, T0);
}

#[test]
fn slot_with_uncertain_ownership_or_outcome_needs_manual_recovery() {
    use HoldCode as H;
    let doubts =
        [H::Unrecognised, H::NewerFence, H::DuplicateIdentity, H::ExitUnknown, H::HookUnknown];
    for code in HoldCode::ALL {
        let text = Redacted::new("a reason");
        let held = one(|record| record.hold = Some(Box::new(Hold { code, text, since: T0 })));
        let want = doubts
            .contains(&code)
            .then(|| (HoldCode::HandedOver, format!("web-0 is on hold ({})", code.as_str())));
        assert_eq!(left(&held), want, "{code:?}");
    }
    assert_eq!(left(&ClusterState::default()), None, "an empty state needs no recovery");
}

#[test]
fn group_hold_other_than_the_handoff_needs_manual_recovery() {
    for (code, stops) in [(HoldCode::HandedOver, false), (HoldCode::UpdateStalled, true)] {
        let mut state = one(|_| {});
        let text = Redacted::new("it came to nothing");
        fold(&mut state, begin());
        fold(&mut state, RolloutChange::Fail { code, text });
        let want = stops.then(|| (code, "it came to nothing".to_owned()));
        assert_eq!(left(&state), want, "{code:?}");
    }
}

#[test]
fn completed_hook_needs_manual_recovery() {
    let mut state = one(|_| {});
    fold(&mut state, begin());
    assert_eq!(left(&state), None);
    let hooked = Hooked { slot: slot("web-0"), point: HookPoint::PostStart };
    let known = state.rollout(&group("web")).cloned().expect("an update");
    let rollout = Rollout { hooked: Some(hooked), ..known };
    let state = state.with_rollouts([(group("web"), rollout)], T0);
    let text = "the post-start hook of web-0 completed, and its effects cannot be rolled back";
    assert_eq!(left(&state), Some((HoldCode::IrreversibleHook, text.to_owned())));
}

#[test]
fn uncertain_attempts_are_inspected_before_a_rollback() {
    let inspected = |state: &ClusterState| {
        let seen = state.group(&group("web")).map(AsRef::as_ref);
        doubtful(seen).map(|one| one.attempt.ordinal.get()).collect::<Vec<_>>()
    };
    let text = Redacted::new("a reason");
    let hold = Hold { code: HoldCode::CrashLoop, text, since: T0 };
    assert_eq!(inspected(&one(|_| {})), [0; 0]);
    assert_eq!(inspected(&ClusterState::default()), [0; 0]);
    let open = ambiguity(CommandKind::StartBootstrap, at(5));
    assert_eq!(inspected(&one(|record| record.ambiguity = Some(Box::new(open.clone())))), [1]);
    assert_eq!(inspected(&one(|record| record.hold = Some(Box::new(hold.clone())))), [1]);
    assert_eq!(inspected(&one(|record| record.missing_since = Some(T0))), [1]);
    assert_eq!(inspected(&one(|record| record.suspect_since = Some(T0))), [1]);
    let beside = |record: &mut NodeRecord| {
        let shape = web(2, 1, "v2", &Policy::default());
        let spec = shape.group(&group("web")).expect("a group").clone();
        let ordinal = AttemptOrdinal::new(2);
        let spec = shape.stamp(&spec, record.slot.clone(), record.born, ordinal);
        let mut second = NodeRecord::fresh(spec, Backoff::default(), T0);
        second.ambiguity = Some(Box::new(open.clone()));
        record.second = Some(Box::new(SurgeAttempt::new(second)));
    };
    assert_eq!(inspected(&one(beside)), [2], "the surge attempt is inspected too");
}

#[test]
fn update_begun_by_a_rollback_is_not_reverted() {
    let rollback_target = |change: RolloutChange| {
        let mut state = one(|_| {});
        fold(&mut state, change);
        let rollout = state.rollout(&group("web")).expect("an update").clone();
        rollout.rollback_target(rollout.target).map(|prior| prior.revision)
    };
    assert_eq!(rollback_target(begin().under(true)), Err(RollbackUnavailable::GoesBack));
    assert!(rollback_target(begin().under(false)).is_ok());
    let RolloutChange::Begin { target, prior, patience, .. } = begin() else { return };
    let back = RolloutChange::Begin { target, prior, patience, reverts: true };
    assert_eq!(
        rollback_target(back.under(false)),
        Err(RollbackUnavailable::GoesBack),
        "it was already a rollback"
    );
    assert_eq!(RolloutChange::End.under(true), RolloutChange::End);
}
