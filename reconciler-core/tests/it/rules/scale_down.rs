//! The nodes that a change of count or name affects. Nodes are chosen by index.

use reconciler_core::{
    effect::{Inspection, Listing, OwnedLease, WorkloadState},
    observed::{ProviderMetadata, StageName},
    reconcile::{Rule, reconcile},
};

use crate::{
    properties::invariants::records,
    support::{
        builders::{
            FENCE, T0, at, group, in_stage, inspected, of, present, shape, slot, stage, state,
        },
        world::{GRACE, World},
    },
};

#[test]
fn highest_indices_are_removed_regardless_of_stage() {
    let five = shape(&[("web", 5)]);
    for low in StageName::ALL {
        for high in [StageName::New, StageName::Dormant, StageName::Failed] {
            let stage_of = |n: u32| stage(if n < 2 { low } else { high });
            let record = |n: u32| in_stage(&five, &format!("web-{n}"), stage_of(n));
            let state = state((0..5).map(record));
            let three = shape(&[("web", 3)]);
            let plan = reconcile(&state, &three, at(0));
            assert_eq!(plan.to_destroy, [slot("web-3"), slot("web-4")], "{low:?} {high:?}");
            assert_eq!(reconcile(&state, &three, at(0)), plan, "the choice is deterministic");
            let kept: Vec<_> = plan.reasons.iter().filter(|(slot, _)| slot.index < 3).collect();
            let leaves = |rule: &Rule| matches!(rule, Rule::BeginDelete(reason) if *reason != reconciler_core::observed::DeleteReason::Failed);
            assert!(kept.iter().all(|(_, reason)| !leaves(&reason.rung)), "{kept:?}");
        }
    }
}

#[test]
fn renamed_group_is_destroyed_and_created() {
    let mut world = World::new(shape(&[("web", 2)]), T0);
    assert!(world.settle().is_some());
    let old: Vec<_> = records(&world.state).iter().map(|record| record.attempt.uuid).collect();
    world.reshape(shape(&[("site", 2)]));
    let plan = reconcile(&world.state, &world.shape, world.now);
    assert_eq!(plan.to_destroy, [slot("web-0"), slot("web-1")]);
    let starts: Vec<_> = plan.to_start.iter().map(|start| start.slot.clone()).collect();
    assert_eq!(starts, [slot("site-0"), slot("site-1")]);
    assert!(world.settle().is_some());
    let new = records(&world.state);
    assert!(new.iter().all(|record| !old.contains(&record.attempt.uuid)), "no attempt is reused");
    assert!(world.resources.keys().all(|uuid| !old.contains(uuid)));
}

#[test]
fn replacement_keeps_the_index_and_gets_a_new_identity() {
    let mut world = World::new(shape(&[("web", 2)]), T0);
    assert!(world.settle().is_some());
    let lost = of(&world.state, "web-1").attempt;
    world.resources.remove(&lost.uuid);
    let _verdict = inspected(&mut world.state, "web-1", Inspection::Absent, world.now);
    assert!(world.settle().is_some());
    let next = of(&world.state, "web-1").attempt;
    assert_eq!(next.ordinal, lost.ordinal.next());
    assert_ne!(next.uuid, lost.uuid);
    assert_eq!(records(&world.state).len(), 2);
}

/// The resource is listed as an orphan, but an inspection of its lease shows that the node is
/// present.
#[test]
fn edited_label_creates_and_destroys_nothing() {
    let mut world = World::new(shape(&[("web", 2)]), T0);
    assert!(world.settle().is_some());
    let edited = |world: &World| -> Vec<OwnedLease> {
        let mut all = world.inventory();
        for owned in all.iter_mut().filter(|owned| owned.slot == slot("web-1")) {
            owned.slot = slot("web-7");
        }
        all
    };
    for _ in 0..4 {
        world.advance(GRACE);
        world.list(Listing::Complete(edited(&world)));
        let running = WorkloadState::Running { workload: ProviderMetadata::default() };
        for (missing, _) in world.state.missing() {
            let id = of(&world.state, &missing.to_string())
                .stage
                .lease()
                .expect("a lease")
                .id
                .to_string();
            let _verdict = inspected(
                &mut world.state,
                &missing.to_string(),
                present(&id, running.clone()),
                world.now,
            );
        }
        let orphans = world.state.group(&group("web")).map(|group| group.orphans().count());
        assert_eq!(orphans, Some(1), "it counts as an orphan");
        let plan = world.pass();
        assert!(plan.is_empty(), "{plan:?}");
    }
    assert!(world.state.missing().is_empty(), "its lease was seen");
    assert_eq!(world.resources.len(), 2);
    assert!(world.inventory().iter().all(|owned| owned.fence == FENCE));
}
