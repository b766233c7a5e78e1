//! When a surge candidate is restarted, inspected and promoted.

use reconciler_core::{
    desired::{ClusterShape, Policy},
    fold::{Fact, Transition},
    hold::{Hold, HoldCode},
    limits,
    observed::{ClusterState, NodeRecord, NodeStage, Rollout, StageName, SurgeAttempt},
    reconcile::{Known, Reason, ReconcilePlan, RolloutChange, Rule, explain, reconcile},
    redact::Redacted,
    time::{Millis, Timestamp},
};

use super::budget::{beside, nodes, policy, web};
use crate::support::builders::{T0, at, group, slot, stage, state};

/// The observation period, in milliseconds.
const OBSERVED: u64 = 5_000;

fn observing() -> Policy {
    let mut policy = policy(1, 0);
    policy.update.observation = Millis::new(OBSERVED);
    policy
}

fn wanted() -> ClusterShape {
    web(2, 1, "v2", &observing())
}

/// A node in stage `present` with a candidate in stage `second`, modified by `change`.
fn pair(
    present: StageName,
    second: StageName,
    change: impl FnOnce(&mut SurgeAttempt),
) -> NodeRecord {
    let old = nodes(&[present], "v1", &observing()).remove(0);
    let mut record = beside(old, &wanted(), 2, stage(second));
    if let Some(second) = &mut record.second {
        change(second);
    }
    record
}

/// Applies a change to the candidate's record.
fn change_of(second: impl FnOnce(&mut NodeRecord)) -> impl FnOnce(&mut SurgeAttempt) {
    move |beside| second(&mut beside.record)
}

fn decided(state: &ClusterState, now: Timestamp) -> ReconcilePlan {
    reconcile(state, &wanted(), now)
}

fn why(plan: &ReconcilePlan) -> Option<Reason> {
    plan.second_reasons.first().map(|(_, reason)| reason.clone())
}

/// The state at `now`, with no inspection later than that.
fn state_at(record: NodeRecord, now: Timestamp) -> ClusterState {
    ClusterState::restore([record], [], now)
}

/// A short description of what the plan does to the slot.
fn happens(plan: &ReconcilePlan) -> Option<&'static str> {
    let (_, transition) = plan.transitions.first()?;
    let beside = if let Transition::Beside(inner) = transition { Some(&**inner) } else { None };
    let words = [
        (matches!(transition, Transition::Promote), "promote"),
        (matches!(transition, Transition::Restart(_)), "comes back"),
        (
            matches!(beside, Some(Transition::Restart(s)) if s.attempt.ordinal.get() == 3),
            "restart as 3",
        ),
        (matches!(beside, Some(Transition::Reap)), "reap"),
    ];
    words.into_iter().find_map(|(is, word)| is.then_some(word)).or(Some("something else"))
}

/// A state whose update has failed and is held without a rollback.
fn stalled(record: NodeRecord, now: Timestamp) -> ClusterState {
    let mut state = state_at(record, now);
    let target = wanted().group(&group("web")).expect("a group").revision;
    let patience = Millis::from_secs(60);
    let begin = RolloutChange::Begin { target, prior: None, reverts: false, patience };
    let (code, text) = (HoldCode::UpdateStalled, Redacted::new("no progress"));
    for change in [begin, RolloutChange::Fail { code, text }] {
        let _verdict = state.fold(Fact::Rollout { group: group("web"), change }, now);
    }
    state
}

/// Other waits keep their own deadline.
#[test]
fn explanation_shows_the_end_of_the_observation_period() {
    let record = pair(StageName::Dormant, StageName::HandedOff, |second| {
        if let NodeStage::HandedOff { stable_at, .. } = &mut second.record.stage {
            *stable_at = at(1_000);
        }
    });
    let state = state_at(record, T0);
    let explained = |own: &Reason, beside: &Reason| {
        let mut explained = explain(&slot("web-0"), Some(own), &state, &wanted(), T0);
        explained.add_beside(beside, &state, &wanted());
        let end = explained.facts.into_iter().find(|(name, _)| *name == "observed until");
        (explained.due, end.map(|(_, end)| end))
    };
    let plan = decided(&state, T0);
    let (own, beside) = (&plan.reasons[0].1, &plan.second_reasons[0].1);
    let other = Reason { rung: Rule::ProviderPaused, until: Some(at(7)) };
    let end = Some(Known::At(at(OBSERVED)));
    assert_eq!(explained(own, beside), (Some(at(OBSERVED)), end.clone()));
    assert_eq!(explained(&other, beside), (Some(at(7)), end));
    assert_eq!(explained(own, &other).1, None);
}

#[test]
fn inspection_counts_from_the_end_of_observation_until_it_is_stale() {
    let fresh = limits::FRESH_LOOK.get();
    let seen = |seen| {
        let at_seen = at(seen);
        pair(StageName::Dormant, StageName::HandedOff, move |second| second.seen = Some(at_seen))
    };
    let promotes =
        |record: NodeRecord, now| happens(&decided(&state_at(record, now), now)) == Some("promote");
    assert!(promotes(seen(OBSERVED), at(OBSERVED)), "at the first moment");
    assert!(promotes(seen(OBSERVED), at(OBSERVED + fresh)), "at the last moment");
    assert!(!promotes(seen(OBSERVED), at(OBSERVED + fresh + 1)));
    assert!(!promotes(seen(OBSERVED - 1), at(OBSERVED)));
}

#[test]
fn inconclusive_inspection_is_repeated_when_due() {
    let record =
        pair(StageName::Dormant, StageName::HandedOff, |second| second.look_at = Some(at(7_000)));
    let state = state([record]);
    let early = decided(&state, at(6_999));
    let waits = Reason { rung: Rule::Verifying, until: Some(at(7_000)) };
    assert_eq!((why(&early), early.second_looks.len()), (Some(waits), 0));
    let due = decided(&state, at(7_000));
    assert_eq!((why(&due).map(|reason| reason.until), due.second_looks.len()), (Some(None), 1));
}

#[test]
fn destroyed_candidate_restarts_after_its_backoff() {
    let change = change_of(|record| record.backoff.not_before = Some(at(9_000)));
    let state = state([pair(StageName::Dormant, StageName::Destroyed, change)]);
    let early = decided(&state, at(8_999));
    let reason = why(&early).expect("a reason");
    assert!(matches!(reason.rung, Rule::Backoff { .. }) && reason.until == Some(at(9_000)));
    assert_eq!(happens(&early), None);
    assert_eq!(happens(&decided(&state, at(9_000))), Some("restart as 3"));
}

/// It does not restart beside an unready node, at a superseded revision, or under a hold.
#[test]
fn destroyed_candidate_is_not_restarted_unless_needed() {
    let gone = |present| pair(present, StageName::Destroyed, |_| {});
    assert_eq!(happens(&decided(&state([gone(StageName::BootstrapRunning)]), T0)), Some("reap"));
    let plan = reconcile(&state([gone(StageName::Dormant)]), &web(3, 1, "v3", &observing()), T0);
    assert_eq!(happens(&plan), Some("reap"));
    let text = Redacted::new("five failures");
    let failures = Hold { code: HoldCode::CrashLoop, text, since: T0 };
    let held = change_of(|record| record.hold = Some(Box::new(failures)));
    let plan = decided(&state([pair(StageName::Dormant, StageName::Destroyed, held)]), T0);
    let rule = why(&plan).expect("a reason").rung;
    assert!(matches!(rule, Rule::Held(HoldCode::CrashLoop, _)) && happens(&plan).is_none());
}

#[test]
fn stalled_update_neither_restarts_nor_promotes_its_candidate() {
    let seen = |second: &mut SurgeAttempt| second.seen = Some(at(OBSERVED));
    let now = at(OBSERVED);
    let rows = [
        (pair(StageName::Dormant, StageName::Destroyed, |_| {}), None),
        (pair(StageName::Dormant, StageName::HandedOff, seen), None),
        // A node that is lost meanwhile is repaired at its old revision.
        (pair(StageName::Destroyed, StageName::HandedOff, seen), Some("comes back")),
    ];
    for (record, stays) in rows {
        let name = record.second.as_ref().map(|second| second.record.stage.name());
        let free = happens(&decided(&state_at(record.clone(), now), now));
        assert!(free.is_some() && free != stays, "{name:?}: {free:?}");
        let plan = decided(&stalled(record, now), now);
        assert_eq!(happens(&plan), stays, "{name:?}: {plan:?}");
    }
    let state_at = stalled(pair(StageName::Dormant, StageName::HandedOff, seen), now);
    let Rollout { done, paused, .. } = state_at.rollout(&group("web")).expect("an update").clone();
    assert_eq!((done, paused), (0, false));
    let rule = why(&decided(&state_at, now)).expect("a reason").rung;
    assert_eq!(rule, Rule::GroupHeld(HoldCode::UpdateStalled));
}

#[test]
fn candidate_follows_policy_changes() {
    let record = pair(StageName::Dormant, StageName::BootstrapRunning, |_| {});
    let mut other = observing();
    other.stop_grace = Millis::from_secs(77);
    let plan = reconcile(&state([record]), &web(3, 1, "v2", &other), T0);
    let beside = plan.transitions.iter().any(|(_, transition)| {
        matches!(transition, Transition::Beside(inner) if matches!(**inner, Transition::Retune(_)))
    });
    assert!(beside, "{plan:?}");
}

#[test]
fn stuck_attempt_counts_for_its_own_revision() {
    let wants = |shape: &ClusterShape| shape.group(&group("web")).expect("a group").revision;
    let (old, new) = (wants(&web(1, 1, "v1", &observing())), wants(&wanted()));
    for code in HoldCode::ALL {
        let stuck = u32::from(matches!(code, HoldCode::CrashLoop | HoldCode::Refused));
        let hold = || Some(Hold { code, text: Redacted::new("a reason"), since: T0 });
        for (present, second) in [(false, false), (true, false), (false, true), (true, true)] {
            let change = change_of(|record| record.hold = hold().filter(|_| second).map(Box::new));
            let mut record = pair(StageName::Dormant, StageName::New, change);
            record.hold = hold().filter(|_| present).map(Box::new);
            let state = state([record]);
            let group = state.group(&group("web")).expect("the group");
            let want = (stuck * u32::from(present), stuck * u32::from(second));
            assert_eq!((group.stuck(old), group.stuck(new)), want, "{}", code.as_str());
        }
    }
}
