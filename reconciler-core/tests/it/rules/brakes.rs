//! Brakes: unproven failures are accepted up to a share of the group, and proven ones always.
//! Existing resources limit how many are created.

use reconciler_core::{
    desired::{ClusterShape, GroupKind, Policy},
    effect::{ExitStatus, Inspection, Listing, OwnedLease, WorkloadState},
    fold::{EventKind, Fact, Transition, Verdict},
    hold::HoldCode,
    id::Uuid,
    limits,
    observed::{
        ClusterState, Endpoint, NodeRecord, NodeStage, ProviderMetadata, Remains, StageName,
    },
    reconcile::{Rule, reconcile},
    redact::Redacted,
    time::Timestamp,
};

use crate::{
    properties::invariants,
    support::{
        builders::{
            FENCE, at, group, in_stage, inspected, kinds, lease, member, of, owned, present,
            provider, shape, shape_with, slot, state,
        },
        world::GRACE,
    },
};

/// A time at which every record is past its visibility grace.
const LATER: u64 = 600_000;
/// Two listings this far apart prove an absence.
const STEP: u64 = GRACE.get();

fn ready(shape: &ClusterShape, n: u32) -> NodeRecord {
    let (lease, endpoint) = (lease(&format!("l-{n}")), Endpoint::default());
    in_stage(
        shape,
        &format!("web-{n}"),
        NodeStage::Dormant { lease, endpoint, member: member(), completed: None },
    )
}

fn fleet(count: u32) -> (ClusterShape, ClusterState) {
    let shape = shape(&[("web", count)]);
    let state = state((0..count).map(|n| ready(&shape, n)));
    (shape, state)
}

fn exited() -> WorkloadState {
    WorkloadState::Exited { status: ExitStatus::Unknown, tail: Redacted::default() }
}

fn running() -> WorkloadState {
    WorkloadState::Running { workload: ProviderMetadata::default() }
}

/// Folds a complete listing in which the `ended` workloads have exited and the `gone` nodes are
/// missing.
fn list(state: &mut ClusterState, ended: &[u32], gone: &[u32], now: Timestamp) {
    let leases = state.groups().flat_map(|(_, group)| group.records()).filter_map(|record| {
        let id = record.stage.lease()?.id.to_string();
        let mut lease = owned(&record.slot.to_string(), record.attempt, &id);
        let index = record.slot.index;
        lease.workload = if ended.contains(&index) { exited() } else { running() };
        (!gone.contains(&index)).then_some(lease)
    });
    let listing = Listing::Complete(leases.collect());
    let (provider, grace) = (provider(), GRACE);
    let fact = Fact::Listed { provider, listing, asked_at: now, grace, fence: FENCE };
    let _verdict = state.fold(fact, now);
}

fn hold(state: &ClusterState) -> Option<HoldCode> {
    state.group(&group("web")).and_then(|g| g.hold()).map(|hold| hold.code)
}

fn count_in_stage(state: &ClusterState, name: StageName) -> u32 {
    state.group(&group("web")).map_or(0, |g| g.in_stage(name))
}

fn assert_no_commands(state: &ClusterState, shape: &ClusterShape) {
    let plan = reconcile(state, shape, at(LATER * 100));
    assert!(plan.is_empty(), "{plan:?}");
    invariants::consistent(state, at(LATER * 100));
}

#[test]
fn mass_exit_in_a_listing_holds_the_group_and_triggers_inspections() {
    let (shape, mut state) = fleet(10);
    list(&mut state, &[0, 1, 2, 3, 4, 5], &[], at(LATER));
    assert_eq!(hold(&state), Some(HoldCode::MassUnhealthy));
    assert_eq!(count_in_stage(&state, StageName::Dormant), 10, "no node failed");
    assert_no_commands(&state, &shape);
    assert_eq!(state.missing().len(), 6, "each missing node is inspected");
    let reasons = reconcile(&state, &shape, at(LATER)).reasons;
    assert!(reasons.iter().all(|(_, r)| r.rung == Rule::GroupHeld(HoldCode::MassUnhealthy)));
    list(&mut state, &[0, 1, 2, 3, 4, 5], &[], at(LATER + STEP));
    let events = state.take_notes().into_iter();
    let n_held = events.filter(|note| matches!(note.what, EventKind::Held(..))).count();
    assert_eq!(n_held, 1, "the hold is logged once");
    assert_eq!(count_in_stage(&state, StageName::Dormant), 10, "a repeated listing proves nothing");
}

#[test]
fn signals_from_before_a_scale_down_do_not_keep_the_smaller_group_held() {
    let shape = shape(&[("web", 20)]);
    let gone = |n| {
        in_stage(&shape, &format!("web-{n}"), NodeStage::Destroyed { at: at(0), failure: None })
    };
    let mut state = state((0..10).map(|n| ready(&shape, n)).chain((10..20).map(gone)));
    list(&mut state, &[0, 1, 2, 3, 4, 5], &[], at(LATER));
    assert_eq!(hold(&state), None);
    for slot in (10..20).map(|n| slot(&format!("web-{n}"))) {
        let reap = Fact::Decided { slot, transition: Transition::Reap };
        assert_eq!(state.fold(reap, at(LATER)), Verdict::Applied);
    }
    list(&mut state, &[9], &[], at(LATER + 1));
    assert_eq!(hold(&state), Some(HoldCode::MassUnhealthy));
    list(&mut state, &[], &[], at(LATER + 2));
    assert_eq!(hold(&state), None, "no node is in doubt");
}

/// A small group may always lose one node.
#[test]
fn brake_threshold_is_exact() {
    for (count, ended, want) in
        [(10, 4, None), (10, 5, Some(HoldCode::MassUnhealthy)), (1, 1, None), (2, 1, None)]
    {
        let (_, mut state) = fleet(count);
        let ended: Vec<u32> = (0..ended).collect();
        list(&mut state, &ended, &[], at(LATER));
        assert_eq!(hold(&state), want, "{ended:?} of {count}");
        let failed = if want.is_none() { ended.len() } else { 0 };
        assert_eq!(count_in_stage(&state, StageName::Failed) as usize, failed);
    }
    let policy = Policy::default();
    assert_eq!((policy.mass_max(0), policy.mass_max(1), policy.mass_max(10)), (1, 1, 4));
    let wide = Policy { max_lost_per_pass: Some(9), ..policy };
    assert_eq!(wide.mass_max(10), 9, "the mass limit is at least the loss limit");
}

#[test]
fn listing_is_ignored_for_a_node_that_changed_since() {
    for (asked, want) in [(0, None), (1, Some(HoldCode::MassUnhealthy))] {
        let (_, mut state) = fleet(10);
        list(&mut state, &[0, 1, 2, 3, 4, 5], &[], at(asked));
        assert_eq!(hold(&state), want, "asked {asked} ms after");
        assert_eq!(state.take_notes().is_empty(), want.is_none(), "no event is logged");
        assert_eq!(count_in_stage(&state, StageName::Dormant), 10);
    }
}

#[test]
fn exits_proven_by_inspection_are_replaced_and_lift_the_hold() {
    let (shape, mut state) = fleet(10);
    list(&mut state, &[0, 1, 2, 3, 4, 5], &[], at(LATER));
    for n in 0..6 {
        assert!(hold(&state).is_some() || n >= 2, "four suspects are within the limit");
        let _seen = inspected(
            &mut state,
            &format!("web-{n}"),
            present(&format!("l-{n}"), exited()),
            at(LATER + 1),
        );
    }
    assert_eq!((hold(&state), count_in_stage(&state, StageName::Failed)), (None, 6));
    assert_eq!(state.missing().len(), 0);
    let replaced = reconcile(&state, &shape, at(LATER + 1)).transitions.len();
    assert_eq!(replaced, 6, "all six are cleaned up at once");
    assert_eq!(state.take_dirty_groups().len(), 1, "the end of the hold is journaled");
}

#[test]
fn directly_observed_exits_bypass_the_brake() {
    let (shape, mut state) = fleet(10);
    list(&mut state, &[0, 1, 2, 3, 4, 5, 6, 7], &[], at(LATER));
    for n in 0..8 {
        let (slot, attempt) = (slot(&format!("web-{n}")), of(&state, &format!("web-{n}")).attempt);
        let (status, tail) = (ExitStatus::Signal(9), Redacted::default());
        let fact =
            Fact::Exited { slot, attempt, workload: ProviderMetadata::default(), status, tail };
        assert_eq!(state.fold(fact, at(LATER + 1)), Verdict::Applied);
    }
    assert_eq!((hold(&state), count_in_stage(&state, StageName::Failed)), (None, 8));
    assert_eq!(reconcile(&state, &shape, at(LATER + 1)).transitions.len(), 8);
}

#[test]
fn running_workload_clears_suspicion() {
    let (shape, mut state) = fleet(10);
    for round in 0..3 {
        list(&mut state, &[0, 1, 2, 3, 4, 5], &[], at(LATER + round * STEP));
    }
    let _seen = inspected(&mut state, "web-0", present("l-0", running()), at(LATER + 3 * STEP));
    assert_eq!(of(&state, "web-0").suspect_since, None);
    assert_eq!(hold(&state), Some(HoldCode::MassUnhealthy), "five are still too many");
    let unseen = Inspection::Unknown { why: Redacted::new("no answer") };
    let _seen = inspected(&mut state, "web-1", unseen, at(LATER + 3 * STEP));
    assert!(of(&state, "web-1").suspect_since.is_some(), "an unobserved node stays suspect");
    list(&mut state, &[], &[], at(LATER + 4 * STEP));
    assert_eq!((hold(&state), count_in_stage(&state, StageName::Dormant)), (None, 10));
    assert_eq!(state.missing().len(), 0);
    assert_no_commands(&state, &shape);
}

#[test]
fn gradual_losses_within_the_window_trip_the_brake() {
    let (shape, mut state) = fleet(10);
    let pairs: [&[u32]; 3] = [&[0, 1], &[2, 3], &[4, 5]];
    let mut now = LATER;
    for gone in pairs {
        list(&mut state, &[], gone, at(now));
        list(&mut state, &[], gone, at(now + STEP));
        now += 2 * STEP;
    }
    assert_eq!(count_in_stage(&state, StageName::Failed), 4, "four of ten within ten minutes");
    assert_eq!(hold(&state), Some(HoldCode::MassUnhealthy));
    let later = now + limits::MASS_WINDOW.get();
    list(&mut state, &[], &[4, 5], at(later));
    assert_eq!(hold(&state), None, "losses outside the window do not count");
    assert_eq!(count_in_stage(&state, StageName::Failed), 6);
    assert!(!reconcile(&state, &shape, at(later)).is_empty());
}

#[test]
fn release_accepts_the_last_listing() {
    let (shape, mut state) = fleet(10);
    list(&mut state, &[0, 1, 2, 3, 4, 5], &[], at(LATER));
    assert_eq!(state.fold(Fact::ReleasedGroup(group("web")), at(LATER + 1)), Verdict::Applied);
    assert_eq!((hold(&state), count_in_stage(&state, StageName::Failed)), (None, 6));
    let failed = of(&state, "web-0");
    assert!(matches!(failed.stage, NodeStage::Failed { remains: Remains::Lease { .. }, .. }));
    assert_eq!(reconcile(&state, &shape, at(LATER + 1)).transitions.len(), 6);
}

#[test]
fn brake_survives_a_restart() {
    let (shape, mut state) = fleet(10);
    list(&mut state, &[0, 1, 2, 3, 4, 5], &[], at(LATER));
    let mut again = invariants::journaled(&state, at(LATER + 1));
    assert_eq!((hold(&again), again.missing().len()), (Some(HoldCode::MassUnhealthy), 6));
    assert_no_commands(&again, &shape);
    list(&mut again, &[], &[], at(LATER + 2));
    assert_eq!(hold(&again), None);
}

#[test]
fn brake_stops_only_its_own_group() {
    let shape = shape(&[("db", 1), ("web", 10)]);
    let records = (0..10).map(|n| ready(&shape, n));
    let mut state = state(records);
    list(&mut state, &[0, 1, 2, 3, 4, 5], &[], at(LATER));
    let plan = reconcile(&state, &shape, at(LATER));
    assert_eq!(plan.to_start.len(), 1, "db continues: {plan:?}");
}

#[test]
fn orphans_count_against_the_group_size() {
    let shape = shape(&[("web", 3)]);
    for n_orphans in 0..5_u32 {
        let mut state = state([ready(&shape, 0)]);
        let orphan = |n: u32| OwnedLease {
            attempt: Uuid::from_bytes([u8::try_from(n).expect("few") + 100; 16]),
            ..owned("web-7", of(&state, "web-0").attempt, &format!("x-{n}"))
        };
        let mut leases: Vec<OwnedLease> = (0..n_orphans).map(orphan).collect();
        leases.push(owned("web-0", of(&state, "web-0").attempt, "l-0"));
        let (provider, grace, asked_at) = (provider(), GRACE, at(LATER));
        let listing = Listing::Complete(leases);
        let _logged =
            state.fold(Fact::Listed { provider, listing, asked_at, grace, fence: FENCE }, asked_at);
        for n in 1..3 {
            let spec = shape.expand()[n].clone();
            let transition = reconciler_core::fold::Transition::Insert(Box::new(spec.clone()));
            let _new = state.fold(Fact::Decided { slot: spec.slot, transition }, asked_at);
        }
        let plan = reconcile(&state, &shape, asked_at);
        let creates = kinds(&plan.per_node).len();
        assert_eq!(creates, 2_usize.saturating_sub(n_orphans as usize), "{n_orphans} orphans");
        let over = |r: &Rule| matches!(r, Rule::Overshoot { owning: 1, count: 3, orphans } if *orphans == n_orphans);
        let frozen = plan.reasons.iter().filter(|(_, reason)| over(&reason.rung)).count();
        assert_eq!(frozen, 2 - creates, "each blocked slot has a reason");
    }
}

/// Folds a listing in which every workload has exited with status 0.
fn all_exit_successfully(state: &mut ClusterState) {
    let leases = state.groups().flat_map(|(_, group)| group.records()).filter_map(|record| {
        let id = record.stage.lease()?.id.to_string();
        let mut lease = owned(&record.slot.to_string(), record.attempt, &id);
        let (status, tail) = (ExitStatus::Code(0), Redacted::default());
        lease.workload = WorkloadState::Exited { status, tail };
        Some(lease)
    });
    let listing = Listing::Complete(leases.collect());
    let (provider, grace, asked_at) = (provider(), GRACE, at(LATER));
    let fact = Fact::Listed { provider, listing, asked_at, grace, fence: FENCE };
    assert_eq!(state.fold(fact, at(LATER)), Verdict::Applied);
}

#[test]
fn services_that_all_exit_successfully_trip_the_brake() {
    let (_, mut state) = fleet(10);
    all_exit_successfully(&mut state);
    assert_eq!(hold(&state), Some(HoldCode::MassUnhealthy));
}

#[test]
fn jobs_that_all_exit_successfully_are_complete() {
    let policy = Policy { kind: GroupKind::Job, ..Policy::default() };
    let shape = shape_with(1, &[("web", 10, "v1")], &policy);
    let mut state = state((0..10).map(|n| ready(&shape, n)));
    all_exit_successfully(&mut state);
    let complete = state.groups().map(|(_, group)| group.completed()).sum::<u32>();
    assert_eq!((hold(&state), complete), (None, 10));
}

#[test]
fn repeated_suspicion_is_journaled_once() {
    let (_, mut state) = fleet(10);
    list(&mut state, &[0, 1, 2, 3, 4, 5], &[], at(LATER));
    assert!(state.take_dirty().contains(&slot("web-5")));
    list(&mut state, &[0, 1, 2, 3, 4, 5], &[], at(LATER + 1));
    assert!(!state.has_dirty());
}

#[test]
fn failures_ahead_of_the_clock_count_from_now() {
    let back = LATER / 2;
    let over = back + limits::MASS_WINDOW.get();
    for (now, want) in [(over - 1, Some(HoldCode::MassUnhealthy)), (over, None)] {
        let (_, mut state) = fleet(10);
        state.mark_due(at(LATER));
        list(&mut state, &[0, 1, 2, 3], &[], at(LATER));
        assert_eq!(hold(&state), None);
        state.mark_due(at(back));
        list(&mut state, &[4, 5, 6, 7], &[], at(now));
        assert_eq!(hold(&state), want, "{now}");
    }
}

#[test]
fn brake_lifts_when_earlier_failures_leave_the_window() {
    let window = limits::MASS_WINDOW.get();
    for (later, braked) in [(window - 1, true), (window, false)] {
        let (_, mut state) = fleet(10);
        list(&mut state, &[0, 1, 2, 3], &[], at(LATER));
        list(&mut state, &[4], &[], at(LATER + 1));
        assert_eq!(hold(&state), Some(HoldCode::MassUnhealthy));
        let unseen = Inspection::Unknown { why: Redacted::new("no answer") };
        let _nothing = inspected(&mut state, "web-4", unseen, at(LATER + later));
        assert_eq!(hold(&state).is_some(), braked, "{later} ms later");
    }
}

#[test]
fn brake_message_keeps_its_original_numbers() {
    let (shape, mut state) = fleet(10);
    list(&mut state, &[0, 1, 2, 3, 4, 5], &[], at(LATER));
    let _seen = inspected(&mut state, "web-0", present("l-0", running()), at(LATER + STEP));
    let drifts = reconciler_core::drift::classify(&state, &shape, None);
    let then = "when the hold began, fake reported 6 of 10 nodes as broken";
    assert!(drifts.iter().any(|drift| drift.found.as_str().starts_with(then)), "{drifts:?}");
}
