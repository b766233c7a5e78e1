//! Orphans: how they are reported, and how they use up room and names.

use reconciler_core::{
    desired::ClusterShape,
    effect::{CommandKind, Listing, OwnedLease, Site},
    fold::{EventKind, Fact},
    id::Uuid,
    observed::{ClusterState, NodeStage, StageName},
    reconcile::{RolloutChange, Rule, explain, outlook, reconcile, standing},
    redact::Redacted,
    time::Millis,
};

use crate::support::builders::{
    FENCE, at, group, in_stage, kinds, of, owned, provider, shape, slot, stage, state,
};

/// Three ready nodes, and new records up to `wanted`.
fn fleet(wanted: u32) -> (ClusterShape, ClusterState) {
    let shape = shape(&[("web", wanted)]);
    let stages = (0..wanted).map(|n| match n {
        0..3 => stage(StageName::Dormant),
        _rest => NodeStage::New,
    });
    let records: Vec<_> =
        (0..).zip(stages).map(|(n, stage)| in_stage(&shape, &format!("web-{n}"), stage)).collect();
    (shape, state(records))
}

/// An orphan named `web-3`. It is `spent` if nothing of it runs.
fn orphan(spent: bool) -> OwnedLease {
    let (_, state) = fleet(1);
    OwnedLease {
        attempt: Uuid::from_bytes([9; 16]),
        site: Site {
            place: Redacted::new("process 4711, directory /runs/web-3.1"),
            spent,
            unproven: false,
        },
        ..owned("web-3", of(&state, "web-0").attempt, "web-3.1")
    }
}

fn list(state: &mut ClusterState, strays: &[OwnedLease], ms: u64) {
    let own = (0..3).map(|n| {
        let name = format!("web-{n}");
        owned(&name, of(state, &name).attempt, "l-1")
    });
    let listing = Listing::Complete(own.chain(strays.iter().cloned()).collect());
    let (provider, grace, asked_at) = (provider(), Millis::from_secs(60), at(ms));
    let _logged =
        state.fold(Fact::Listed { provider, listing, asked_at, grace, fence: FENCE }, at(ms));
}

/// The explanation names the orphan and its location.
#[test]
fn taken_name_blocks_only_its_own_slot() {
    let (shape, mut state) = fleet(5);
    list(&mut state, &[orphan(false)], 10);
    let plan = reconcile(&state, &shape, at(20));
    assert_eq!(kinds(&plan.per_node), [("web-4".to_owned(), CommandKind::CreateLease)]);
    let (_, reason) = plan.reasons.iter().find(|(of, _)| *of == slot("web-3")).expect("a reason");
    assert_eq!(reason.rung.name(), "occupied");
    assert!(reason.to_string().contains("web-3.1 (process 4711, directory /runs/web-3.1)"));
    let explained = explain(&slot("web-3"), Some(reason), &state, &shape, at(20)).to_string();
    assert!(
        explained.contains("waits for: the adoption or removal of web-3.1 (process 4711"),
        "{explained}"
    );
    let outlook = outlook(&state, &shape, &plan, at(20));
    let rows = outlook.outstanding.iter().filter(|row| row.slot == Some(slot("web-3")));
    assert!(rows.map(|row| row.why.to_string()).all(|why| why.contains("its name is taken")));
}

#[test]
fn resource_of_the_same_attempt_does_not_block_its_create() {
    let (shape, mut state) = fleet(5);
    let own = OwnedLease { attempt: of(&state, "web-3").attempt.uuid, ..orphan(false) };
    let group_of = |state: &mut ClusterState| state.group(&group("web")).cloned();
    list(&mut state, &[own], 10);
    let seen = group_of(&mut state).expect("the group");
    assert!(seen.squatter(&of(&state, "web-3")).is_none());
    let plan = reconcile(&state, &shape, at(20));
    assert!(plan.reasons.iter().all(|(_, why)| !matches!(why.rung, Rule::Occupied(..))));
}

#[test]
fn exited_orphan_keeps_its_name_but_uses_no_room() {
    for (wanted, creates) in [(3, 0), (5, 1)] {
        let (shape, mut state) = fleet(wanted);
        list(&mut state, &[orphan(true)], 10);
        let plan = reconcile(&state, &shape, at(20));
        assert_eq!(kinds(&plan.per_node).len(), creates, "{plan:?}");
        let taken = plan.reasons.iter().any(|(_, why)| matches!(why.rung, Rule::Occupied(..)));
        assert_eq!(taken, wanted == 5);
        assert_eq!(standing(&state, &shape).converged, wanted == 3);
        let seen = state.group(&group("web")).expect("the group");
        assert_eq!((seen.orphans().count(), seen.strays()), (1, 0));
    }
}

/// Orphans can then be shown from the journal, without a listing.
#[test]
fn orphan_events_round_trip() {
    let (_, mut state) = fleet(3);
    list(&mut state, &[orphan(false)], 10);
    list(&mut state, &[], 20);
    let events: Vec<EventKind> = state
        .take_notes()
        .into_iter()
        .map(|note| note.what)
        .filter(|what| what.word() == EventKind::ORPHAN)
        .collect();
    let held = "web-3.1 (process 4711, directory /runs/web-3.1)".to_owned();
    let gone = EventKind::OrphanGone(provider(), "web-3.1".to_owned());
    assert_eq!(events, [EventKind::Orphan(provider(), held), gone]);
    for note in events {
        assert_eq!(EventKind::read_orphan(&note.to_string()), Some(note));
    }
    assert_eq!(EventKind::read_orphan("fake holds its breath"), None);
}

#[test]
fn orphan_events_of_release_0_1_are_still_read() {
    let found = EventKind::read_orphan("fake holds l-9, which no record accounts for; left alone");
    assert_eq!(found, Some(EventKind::Orphan(provider(), "l-9".to_owned())));
    let gone = EventKind::read_orphan("fake holds l-9 as an orphan no more");
    assert_eq!(gone, Some(EventKind::OrphanGone(provider(), "l-9".to_owned())));
}

#[test]
fn update_does_not_wait_for_a_slot_whose_name_is_taken() {
    let web = group("web");
    for (name, over) in [(Some("web-3"), true), (Some("web-0"), false), (None, false)] {
        let (shape, mut state) = fleet(4);
        let target = shape.group(&web).expect("the group").revision;
        let patience = Millis::from_secs(600);
        let change = RolloutChange::Begin { target, prior: None, reverts: false, patience };
        let _begun = state.fold(Fact::Rollout { group: web.clone(), change }, at(5));
        let strays = name.map(|name| OwnedLease { slot: slot(name), ..orphan(false) });
        list(&mut state, &strays.into_iter().collect::<Vec<_>>(), 10);
        let changes = reconcile(&state, &shape, at(20)).rollouts;
        assert_eq!(changes.contains(&(web.clone(), RolloutChange::End)), over, "{name:?}");
    }
}

#[test]
fn restored_orphan_is_known_without_a_listing() {
    let (_, mut state) = fleet(3);
    state.recall_orphans([(provider(), orphan(false))]);
    let known: Vec<_> = state.group(&group("web")).expect("the group").orphans().collect();
    assert_eq!(known, [(&provider(), &orphan(false))]);
}

#[test]
fn new_record_adopts_only_a_single_proven_lease_of_its_attempt() {
    let (shape, _) = fleet(4);
    let inserted = |strays: &[OwnedLease]| {
        let (_, mut state) = fleet(3);
        list(&mut state, strays, 10);
        let drifts = reconciler_core::drift::classify(&state, &shape, None);
        let predicted = drifts.iter().any(|drift| drift.reason.ends_with("will be adopted"));
        let mut plan = reconcile(&state, &shape, at(20));
        for (slot, transition) in plan.take_transitions() {
            let _folded = state.fold(Fact::Decided { slot, transition }, at(20));
        }
        assert_eq!(of(&state, "web-3").stage.lease().is_some(), predicted, "{drifts:?}");
        state
    };
    let attempt = of(&inserted(&[]), "web-3").attempt;
    let [own, twin] = ["own", "twin"].map(|lease| owned("web-3", attempt, lease));
    let copy = OwnedLease { site: Site { unproven: true, ..own.site.clone() }, ..own.clone() };
    for (strays, left) in
        [(vec![own.clone()], 0), (vec![orphan(false)], 1), (vec![copy], 1), (vec![own, twin], 2)]
    {
        let state = inserted(&strays);
        assert_eq!(state.group(&group("web")).expect("the group").strays(), left, "{strays:?}");
        assert_eq!(of(&state, "web-3").stage.lease().is_some(), left == 0, "{strays:?}");
    }
}
