//! How orphans are recorded, logged and forgotten.

use reconciler_core::{
    effect::{Listing, OwnedLease},
    fold::{EventKind, Fact, Transition, Verdict},
    hold::{Hold, HoldCode},
    id::{AttemptId, Uuid},
    observed::{ClusterState, NodeRecord, StageName},
    redact::Redacted,
};

use crate::support::{
    builders::{FENCE, at, group, in_stage, of, owned, provider, shape, slot, stage, state, with},
    world::GRACE,
};

const SLOT: &str = "web-0";

fn node() -> NodeRecord {
    in_stage(&shape(&[("web", 1)]), SLOT, stage(StageName::Dormant))
}

/// The node's own lease, plus one orphan for each id.
fn leases(state: &ClusterState, orphan_ids: &[&str]) -> Vec<OwnedLease> {
    let own = of(state, SLOT).attempt;
    let other = AttemptId { uuid: Uuid::from_bytes([9; 16]), ..own };
    let orphan_ids = orphan_ids.iter().map(|id| owned(SLOT, other, id));
    std::iter::once(owned(SLOT, own, "l-1")).chain(orphan_ids).collect()
}

fn list(state: &mut ClusterState, listing: Listing, now: u64) {
    let (provider, asked_at) = (provider(), at(now));
    let fact = Fact::Listed { provider, listing, asked_at, grace: GRACE, fence: FENCE };
    let _applied = state.fold(fact, asked_at);
}

fn complete(state: &mut ClusterState, orphan_ids: &[&str], now: u64) {
    let all = leases(state, orphan_ids);
    list(state, Listing::Complete(all), now);
}

fn known(state: &ClusterState) -> Vec<String> {
    let group = state.group(&group("web")).expect("the group");
    let mut ids: Vec<_> = group.orphans().map(|(_, owned)| owned.lease.id.to_string()).collect();
    ids.sort();
    ids
}

#[test]
fn only_a_complete_listing_forgets_an_orphan() {
    let mut state = state([node()]);
    complete(&mut state, &["x", "y"], 600_000);
    let part = leases(&state, &["y", "z"]);
    list(&mut state, Listing::Partial(part, Redacted::new("cut short")), 700_000);
    assert_eq!(known(&state), ["x", "y", "z"]);
    complete(&mut state, &["z"], 800_000);
    assert_eq!(known(&state), ["z"]);
    complete(&mut state, &[], 900_000);
    assert!(known(&state).is_empty());
}

/// The orphan is logged neither as gone nor as new.
#[test]
fn listing_from_before_a_reap_keeps_known_orphans() {
    let gone = in_stage(&shape(&[("web", 2)]), "web-1", stage(StageName::Destroyed));
    let mut state = state([node(), gone]);
    complete(&mut state, &["x"], 600_000);
    let _first = state.take_notes();
    let reap = Fact::Decided { slot: slot("web-1"), transition: Transition::Reap };
    assert_eq!(state.fold(reap, at(700_000)), Verdict::Applied);
    complete(&mut state, &["x"], 650_000);
    assert_eq!(known(&state), ["x"]);
    assert!(state.take_notes().iter().all(|note| note.what.word() != EventKind::ORPHAN));
}

#[test]
fn different_lease_is_a_new_orphan() {
    let mut state = state([node()]);
    let events = |state: &mut ClusterState| {
        let notes = state.take_notes().into_iter();
        notes.filter(|note| matches!(note.what, EventKind::Orphan(..))).count()
    };
    for (now, id, news) in [(600_000, "x", 1), (700_000, "x", 0), (800_000, "y", 1)] {
        complete(&mut state, &[id], now);
        assert_eq!(events(&mut state), news, "{now}");
    }
}

#[test]
fn unchanged_listing_marks_nothing_dirty() {
    let mut state = state([node()]);
    for now in [600_000, 700_000] {
        complete(&mut state, &[], now);
        assert!(state.take_dirty().is_empty());
    }
    complete(&mut state, &["x"], 800_000);
    assert!(!state.take_dirty().is_empty(), "a new orphan is a change");
    complete(&mut state, &["x"], 900_000);
    assert!(state.take_dirty().is_empty(), "a known orphan is not a change");
}

#[test]
fn duplicate_lease_does_not_replace_a_stricter_hold() {
    for code in [HoldCode::Unrecognised, HoldCode::NewerFence, HoldCode::CrashLoop] {
        let hold = Hold { code, text: Redacted::new("held"), since: at(0) };
        let mut state = state([with(node(), |r| r.hold = Some(Box::new(hold)))]);
        let twin = owned(SLOT, of(&state, SLOT).attempt, "l-2");
        let mut all = leases(&state, &[]);
        all.push(twin);
        list(&mut state, Listing::Complete(all), 600_000);
        let now = of(&state, SLOT).hold.as_ref().map(|hold| hold.code);
        let lesser = code == HoldCode::CrashLoop;
        assert_eq!(now, Some(if lesser { HoldCode::DuplicateIdentity } else { code }));
    }
}
