//! Orphans are destroyed after `orphans.destroy_after`, unless something protects them.

use reconciler_core::{
    cost::Ledger,
    desired::{ClusterShape, Demand, GuardedAction, Guardrail},
    effect::{Listing, OwnedLease},
    fold::Fact,
    hold::{Hold, HoldCode},
    id::Uuid,
    observed::ClusterState,
    orphan::{Obstacle, overdue},
    redact::Redacted,
    run::{RunDecision, RunReconciler, RunRule, Spared},
    time::Millis,
};

use super::support::{explained, projected};
use crate::support::{
    builders::{FENCE, T0, at, group, owned, provider, record, shape, state},
    world::GRACE,
};

const AFTER: u64 = 60_000;

fn cleaning() -> ClusterShape {
    let plain = shape(&[("web", 0)]);
    let mut settings = plain.run_settings().clone();
    settings.destroy_orphans_after = Some(Millis::new(AFTER));
    plain.with_run_settings(settings)
}

fn orphan() -> OwnedLease {
    owned("web-0", record(&cleaning(), "web-0").attempt, "stray")
}

fn list(state: &mut ClusterState, listing: Listing, now: u64) {
    let (provider, asked_at) = (provider(), at(now));
    let fact = Fact::Listed { provider, listing, asked_at, grace: GRACE, fence: FENCE };
    let _applied = state.fold(fact, asked_at);
}

/// `state` after complete listings at `times` have shown `orphan`.
fn listed(mut state: ClusterState, orphan: &OwnedLease, times: &[u64]) -> ClusterState {
    for now in times {
        list(&mut state, Listing::Complete(vec![orphan.clone()]), *now);
    }
    state
}

fn decide(state: &ClusterState, shape: &ClusterShape) -> Vec<RunDecision> {
    RunReconciler::new(state, shape, &Ledger::default(), FENCE)
        .decide_by(RunRule::OrphanCleanup, T0)
}

fn destroy() -> RunDecision {
    RunDecision::DestroyOrphans(vec![(provider(), orphan())])
}

#[test]
fn two_complete_listings_must_span_the_grace_period() {
    let table: [(&[u64], _); 4] =
        [(&[AFTER], false), (&[0, AFTER - 1], false), (&[0, AFTER], true), (&[0, 1, AFTER], true)];
    for (times, is_due) in table {
        let state = listed(state([]), &orphan(), times);
        assert_eq!(decide(&state, &cleaning()), Vec::from_iter(is_due.then(destroy)), "{times:?}");
        assert_eq!(decide(&state, &shape(&[("web", 0)])), [], "cleanup is off by default");
    }
    let mut state = listed(state([]), &orphan(), &[0]);
    list(&mut state, Listing::Partial(vec![orphan()], Redacted::new("cut short")), AFTER);
    assert_eq!(decide(&state, &cleaning()), []);
}

#[test]
fn a_protected_orphan_is_spared_and_considered_again_after_another_grace_period() {
    let rail = |name: &str, change: fn(&mut Guardrail)| {
        let (group, deny, reason) = (Some(group(name)), [].into(), String::new());
        let mut rail = Guardrail { group, deny, confirm: None, max_destroy: None, reason };
        change(&mut rail);
        cleaning().guarded(vec![rail])
    };
    let no_destroy = |rail: &mut Guardrail| rail.deny = [GuardedAction::Destroy].into();
    let hold = Hold { code: HoldCode::UpdateStalled, text: Redacted::default(), since: T0 };
    let on_hold = ClusterState::restore([], [(group("web"), hold)], T0);
    let foreign = OwnedLease { attempt: Uuid::from_bytes([9; 16]), ..orphan() };
    let newer = OwnedLease { fence: FENCE.next(), ..orphan() };
    let (guarded, free) = (Some(Spared::Guardrail), || state([]));
    let table = vec![
        (rail("web", no_destroy), free(), orphan(), guarded),
        (rail("web", |rail| rail.confirm = Some(Demand::Yes)), free(), orphan(), guarded),
        (rail("web", |rail| rail.max_destroy = Some(5)), free(), orphan(), guarded),
        (rail("web", |rail| rail.deny = [GuardedAction::Stop].into()), free(), orphan(), None),
        (rail("db", no_destroy), free(), orphan(), None),
        (cleaning(), on_hold, orphan(), Some(Spared::Held)),
        (cleaning(), free(), foreign, Some(Spared::Foreign)),
        (cleaning(), free(), newer, Some(Spared::Unclaimable(Obstacle::NewerFence))),
    ];
    for (shape, state, lease, spared) in table {
        let mut state = listed(state, &lease, &[0, AFTER]);
        let orphan = Box::new(lease.clone());
        let spare = |why| RunDecision::SpareOrphan { provider: provider(), orphan, why };
        let expected = spared.map_or_else(destroy, spare);
        assert_eq!(decide(&state, &shape), std::slice::from_ref(&expected));
        assert_eq!(overdue(&mut state.clone(), &shape, FENCE).len(), usize::from(spared.is_none()));

        state.fold_run(&expected, at(AFTER));
        let state = listed(state, &lease, &[AFTER + 1, 2 * AFTER]);
        assert_eq!(decide(&state, &shape), [], "{spared:?}");
        assert_eq!(decide(&listed(state, &lease, &[2 * AFTER + 1]), &shape), [expected]);
    }
}

#[test]
fn an_explanation_says_what_becomes_of_an_orphan() {
    let (own, name) = (listed(state([]), &orphan(), &[0]), orphan().description());
    let line = format!("orphan cleanup: {name} is destroyed once a driver has listed it for 1m");
    assert_eq!(explained(&own, &cleaning(), "web-0"), [line]);
    assert_eq!(explained(&own, &cleaning(), "web-1"), [""; 0]);
    assert_eq!(explained(&own, &shape(&[("web", 0)]), "web-0"), [""; 0]);

    let newer = listed(state([]), &OwnedLease { fence: FENCE.next(), ..orphan() }, &[0]);
    let line = format!("orphan cleanup: {name} stays, because {}", Obstacle::NewerFence);
    assert_eq!(explained(&newer, &cleaning(), "web-0"), [line]);
}

#[test]
fn a_plan_that_turns_cleanup_on_shows_the_orphans_that_are_overdue() {
    let (state, plain) = (listed(state([]), &orphan(), &[0, AFTER]), shape(&[("web", 0)]));
    let decisions =
        |target| projected(&state, &plain, target, &Ledger::default(), at(AFTER)).decisions;
    assert_eq!(decisions(&plain), []);
    assert_eq!(decisions(&cleaning()), [destroy()]);
}
