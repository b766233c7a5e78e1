//! Listings: presence is accepted at once, absence needs proof, and mass absence holds the group.

use reconciler_core::{
    desired::ClusterShape,
    effect::{ExitStatus, Inspection, Listing, OwnedLease, WorkloadState},
    fold::{EventKind, Fact, Verdict},
    hold::HoldCode,
    id::Fence,
    observed::{ClusterState, NodeRecord, NodeStage, Remains, StageName},
    reconcile::{Rule, reconcile},
    redact::Redacted,
    time::{Millis, Timestamp},
};

use crate::support::{
    builders::{
        FENCE, at, group, in_stage, inspected, lease, member, of, owned, present, provider,
        set_ready_since, shape, slot, stage, state,
    },
    world::GRACE,
};

/// A time at which every record is past its visibility grace.
const LATER: u64 = 600_000;

fn ready(shape: &ClusterShape, n: u32) -> NodeRecord {
    let text = format!("web-{n}");
    let (lease, endpoint) =
        (lease(&format!("l-{n}")), reconciler_core::observed::Endpoint::default());
    in_stage(
        shape,
        &text,
        NodeStage::Dormant { lease, endpoint, member: member(), completed: None },
    )
}

fn ten() -> (ClusterShape, ClusterState) {
    let shape = shape(&[("web", 10)]);
    let state = state((0..10).map(|n| ready(&shape, n)));
    (shape, state)
}

/// The provider's leases for these indices.
fn leases(state: &ClusterState, indices: impl IntoIterator<Item = u32>) -> Vec<OwnedLease> {
    let one = |n: u32| {
        let text = format!("web-{n}");
        owned(&text, of(state, &text).attempt, &format!("l-{n}"))
    };
    indices.into_iter().map(one).collect()
}

fn list(state: &mut ClusterState, listing: Listing, now: Timestamp) -> Verdict {
    let (provider, grace) = (provider(), GRACE);
    state.fold(Fact::Listed { provider, listing, asked_at: now, grace, fence: FENCE }, now)
}

fn complete(state: &mut ClusterState, owned: Vec<OwnedLease>, now: u64) {
    assert_eq!(list(state, Listing::Complete(owned), at(now)), Verdict::Applied);
}

fn hold(state: &ClusterState) -> Option<HoldCode> {
    state.group(&group("web")).and_then(|g| g.hold()).map(|hold| hold.code)
}

fn lost(state: &ClusterState) -> usize {
    let group = state.group(&group("web")).expect("the group");
    group.records().filter(|record| record.stage.name() == StageName::Failed).count()
}

/// Asserts that nothing is created or destroyed, now or later.
fn assert_no_commands(state: &ClusterState, shape: &ClusterShape) {
    for now in [LATER, LATER * 100] {
        let plan = reconcile(state, shape, at(now));
        assert!(plan.is_empty(), "{plan:?}");
    }
}

#[test]
fn empty_listing_holds_the_group() {
    let (shape, mut state) = ten();
    for round in 0..3 {
        complete(&mut state, Vec::new(), LATER + round * 100_000);
    }
    assert_eq!((hold(&state), lost(&state)), (Some(HoldCode::Implausible), 0));
    assert_no_commands(&state, &shape);
    let events = state.take_notes().into_iter();
    let n_held = events.filter(|note| matches!(note.what, EventKind::Held(..))).count();
    assert_eq!(n_held, 1, "the hold is logged once");
    assert_eq!(state.missing().len(), 10, "each missing node is inspected");
}

#[test]
fn more_than_a_fifth_missing_holds_the_group() {
    for (n_seen, want) in [(7, Some(HoldCode::Implausible)), (8, None)] {
        let (shape, mut state) = ten();
        let seen = leases(&state, 0..n_seen);
        complete(&mut state, seen, LATER);
        assert_eq!(hold(&state), want, "{n_seen} seen");
        assert_no_commands(&state, &shape);
    }
}

#[test]
fn failed_or_partial_listing_changes_no_record() {
    let (shape, mut state) = ten();
    let before: Vec<_> = (0..10).map(|n| of(&state, &format!("web-{n}"))).collect();
    let why = Redacted::new("status 503");
    let part = leases(&state, 0..1);
    let listings =
        [Listing::Unknown(why.clone()), Listing::Partial(part, why.clone()), Listing::Unknown(why)];
    for (n, listing) in (0..).zip(listings) {
        let _logged_once = list(&mut state, listing, at(LATER + n * 100_000));
    }
    let after: Vec<_> = (0..10).map(|n| of(&state, &format!("web-{n}"))).collect();
    assert_eq!((after, hold(&state)), (before, None));
    assert_no_commands(&state, &shape);
    assert!(state.providers()[&provider()].trouble.is_some());
    let blind = state.take_notes().len();
    assert_eq!(blind, 1, "the same error is logged once");
}

#[test]
fn two_complete_listings_a_grace_apart_prove_a_loss() {
    let grace = GRACE.get();
    let (shape, mut state) = ten();
    for now in [LATER, LATER + grace - 1] {
        let seen = leases(&state, 0..9);
        complete(&mut state, seen, now);
        assert_eq!(lost(&state), 0);
    }
    let seen = leases(&state, 0..9);
    complete(&mut state, seen, LATER + grace);
    assert!(matches!(
        &of(&state, "web-9").stage,
        NodeStage::Failed { remains: Remains::Nothing, .. }
    ));
    assert!(!reconcile(&state, &shape, at(LATER + grace)).is_empty(), "it is replaced");
}

#[test]
fn reappearing_node_is_no_longer_missing() {
    let (_, mut state) = ten();
    let seen = leases(&state, 0..9);
    complete(&mut state, seen, LATER);
    let all = leases(&state, 0..10);
    complete(&mut state, all, LATER + 30_000);
    assert_eq!(of(&state, "web-9").missing_since, None);
    let seen = leases(&state, 0..9);
    complete(&mut state, seen, LATER + 70_000);
    assert_eq!(lost(&state), 0, "the grace period starts over");
}

#[test]
fn plausible_listing_lifts_the_hold() {
    let (shape, mut state) = ten();
    complete(&mut state, Vec::new(), LATER);
    assert!(hold(&state).is_some());
    let all = leases(&state, 0..10);
    complete(&mut state, all, LATER + 1);
    assert_eq!((hold(&state), lost(&state)), (None, 0));
    assert!(state.missing().is_empty());
    assert_no_commands(&state, &shape);
    assert_eq!(state.take_dirty_groups().len(), 1, "the end of the hold is journaled");
}

#[test]
fn losses_proven_by_inspection_do_not_count_towards_the_hold() {
    let (shape, mut state) = ten();
    complete(&mut state, Vec::new(), LATER);
    for (missing, _) in state.missing() {
        let _proof = inspected(&mut state, &missing.to_string(), Inspection::Absent, at(LATER + 1));
    }
    assert_eq!(lost(&state), 10);
    complete(&mut state, Vec::new(), LATER + 2);
    assert_eq!(hold(&state), None);
    assert!(!reconcile(&state, &shape, at(LATER + 2)).is_empty());
}

#[test]
fn release_accepts_the_last_listing() {
    let (shape, mut state) = ten();
    let seen = leases(&state, 0..4);
    complete(&mut state, seen, LATER);
    assert_no_commands(&state, &shape);
    let released = Fact::ReleasedGroup(group("web"));
    assert_eq!(state.fold(released.clone(), at(LATER + 1)), Verdict::Applied);
    assert_eq!((hold(&state), lost(&state)), (None, 6));
    assert_eq!(state.fold(released, at(LATER + 2)), Verdict::Unchanged);
}

#[test]
fn held_group_can_still_be_removed() {
    let (shape, mut state) = ten();
    complete(&mut state, Vec::new(), LATER);
    let plan = reconcile(&state, &shape.emptied(), at(LATER));
    assert_eq!(plan.to_destroy.len(), 10);
    let smaller = crate::support::builders::shape(&[("web", 9)]);
    assert!(reconcile(&state, &smaller, at(LATER)).is_empty(), "scaling down waits");
}

#[test]
fn new_lease_is_not_marked_missing() {
    let shape = shape(&[("web", 1)]);
    for (asked, missed) in [(GRACE.get() - 1, false), (GRACE.get(), true)] {
        let record = in_stage(&shape, "web-0", stage(StageName::LeaseCreated));
        let mut state = state([record]);
        complete(&mut state, Vec::new(), asked);
        assert_eq!(of(&state, "web-0").missing_since.is_some(), missed, "asked at {asked}");
    }
}

#[test]
fn lagging_listing_does_not_hold_a_starting_fleet() {
    let shape = shape(&[("web", 10)]);
    let records =
        (0..10).map(|n| in_stage(&shape, &format!("web-{n}"), stage(StageName::BootstrapRunning)));
    let mut state = state(records);
    complete(&mut state, Vec::new(), 5_000);
    assert_eq!(hold(&state), None);
}

#[test]
fn orphan_is_counted_and_left_alone() {
    let shape = shape(&[("web", 2)]);
    let new = in_stage(&shape, "web-1", NodeStage::New);
    let mut state = state([ready(&shape, 0), new]);
    let mut stray = owned("web-7", of(&state, "web-0").attempt, "l-stray");
    stray.attempt = reconciler_core::id::Uuid::from_bytes([9; 16]);
    let mut listed = leases(&state, 0..1);
    listed.push(stray);
    for now in [LATER, LATER + 1] {
        complete(&mut state, listed.clone(), now);
    }
    let found: Vec<_> = state.group(&group("web")).expect("the group").orphans().collect();
    assert_eq!(found.len(), 1);
    let plan = reconcile(&state, &shape, at(LATER));
    assert!(plan.is_empty(), "nothing is created or destroyed: {plan:?}");
    let rule = Rule::Overshoot { owning: 1, orphans: 1, count: 2 };
    assert_eq!(plan.reasons[0].1.rung, rule);
    let events = state.take_notes().into_iter();
    assert_eq!(events.filter(|n| matches!(n.what, EventKind::Orphan(..))).count(), 1);

    let part = Listing::Partial(leases(&state, 0..1), Redacted::new("cut short"));
    let _trouble = list(&mut state, part, at(LATER + 2));
    assert_eq!(state.group(&group("web")).expect("the group").orphans().count(), 1, "not shown");
    let gone = leases(&state, 0..1);
    complete(&mut state, gone, LATER + 3);
    assert_eq!(state.group(&group("web")).expect("the group").orphans().count(), 0);
    assert!(!reconcile(&state, &shape, at(LATER + 3)).is_empty(), "there is room again");
}

#[test]
fn each_orphan_is_logged_once() {
    let (_, mut state) = ten();
    let attempt = of(&state, "web-0").attempt;
    let stray = |n: u8| {
        let mut stray = owned("web-20", attempt, &format!("l-stray-{n}"));
        stray.attempt = reconciler_core::id::Uuid::from_bytes([n; 16]);
        stray
    };
    let events = |state: &mut ClusterState, orphans: Vec<OwnedLease>| {
        let listed = leases(state, 0..10).into_iter().chain(orphans).collect();
        complete(state, listed, LATER);
        let mut leases = Vec::new();
        for note in state.take_notes() {
            if let EventKind::Orphan(_, lease) = note.what {
                leases.push(lease);
            }
        }
        leases
    };
    let (one, other) = (stray(8), stray(9));
    assert_eq!(events(&mut state, vec![one.clone()]), ["l-stray-8"]);
    assert_eq!(events(&mut state, vec![one, other]), ["l-stray-9"]);
}

#[test]
fn orphan_of_an_unknown_group_is_reported() {
    let (_, mut state) = ten();
    let mut listed = leases(&state, 0..10);
    listed.push(owned("old-0", of(&state, "web-0").attempt, "l-old"));
    complete(&mut state, listed, LATER);
    assert_eq!(state.group(&group("old")).expect("a group").orphans().count(), 1);
}

#[test]
fn newer_fence_holds_the_slot() {
    let (shape, mut state) = ten();
    let mut listed = leases(&state, 0..10);
    listed[3].fence = Fence::new(FENCE.get() + 1);
    listed[4].fence = Fence::new(FENCE.get() - 1);
    complete(&mut state, listed, LATER);
    let code = |text: &str| of(&state, text).hold.as_ref().map(|hold| hold.code);
    assert_eq!((code("web-3"), code("web-4")), (Some(HoldCode::NewerFence), None));
    let down = reconcile(&state, &shape.emptied(), at(LATER));
    assert!(!down.to_destroy.contains(&slot("web-3")), "a stale controller stops");
}

#[test]
fn stale_listing_is_ignored_for_later_changes() {
    let shape = shape(&[("web", 1)]);
    let mut record = ready(&shape, 0);
    set_ready_since(&mut record, at(10_000));
    let mut state = ClusterState::restore([record], [], at(20_000));
    let (provider, grace) = (provider(), Millis::ZERO);
    for asked in [9_000, 10_000] {
        let listing = Listing::Complete(Vec::new());
        let (provider, asked_at) = (provider.clone(), at(asked));
        let fact = Fact::Listed { provider, listing, asked_at, grace, fence: FENCE };
        let _logged = state.fold(fact, at(20_000));
        assert_eq!(of(&state, "web-0").missing_since, None);
    }
}

#[test]
fn listing_reports_an_exit_unless_it_is_stale() {
    for (asked, ended) in [(0, false), (LATER, true)] {
        let (_, mut state) = ten();
        let mut listed = leases(&state, 0..10);
        listed[2].workload =
            WorkloadState::Exited { status: ExitStatus::Code(1), tail: Redacted::default() };
        complete(&mut state, listed, asked);
        assert_eq!(of(&state, "web-2").stage.name() == StageName::Failed, ended, "at {asked}");
        assert_eq!(lost(&state), usize::from(ended));
    }
}

/// If inspections contradict the listing, the hold lasts until a plausible listing arrives.
#[test]
fn hold_ends_when_the_last_loss_is_proven() {
    for gone in [true, false] {
        let (_, mut state) = ten();
        complete(&mut state, Vec::new(), LATER);
        for n in 0..10 {
            assert_eq!(hold(&state), Some(HoldCode::Implausible));
            let look = if gone {
                Inspection::Absent
            } else {
                present(&format!("l-{n}"), WorkloadState::Unknown)
            };
            assert_eq!(
                inspected(&mut state, &format!("web-{n}"), look, at(LATER + 1)),
                Verdict::Applied
            );
        }
        assert_eq!(state.missing(), []);
        assert_eq!(hold(&state), (!gone).then_some(HoldCode::Implausible));
    }
}

/// Only the lease that the record knows shows that the attempt is present.
#[test]
fn unproven_copy_does_not_count_as_its_attempt() {
    for (id, unproven, missing) in [("l-0", true, 0), ("other", true, 1), ("other", false, 0)] {
        let (_, mut state) = ten();
        let mut all = leases(&state, 0..10);
        (all[0].lease, all[0].site.unproven) = (lease(id), unproven);
        complete(&mut state, all, LATER);
        assert_eq!(state.missing().len(), missing, "{id} {unproven}");
    }
}
