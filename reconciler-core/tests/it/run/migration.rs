//! A migration is committed when its new nodes are verified and its old ones are gone.

use reconciler_core::{
    cost::Ledger,
    desired::ClusterShape,
    hold::{Hold, HoldCode},
    id::ProviderName,
    observed::{ClusterState, StageName},
    redact::Redacted,
    run::{RunDecision, RunReconciler, RunRule},
    time::Millis,
};

use super::support::{explained, projected};
use crate::{
    rollout::{
        budget::{web, with},
        outcomes::run,
    },
    support::{
        builders::{FENCE, T0, group, in_stage, shape, stage, state},
        world::{Fate, World},
    },
};

fn other() -> ProviderName {
    "other".parse().expect("a provider name")
}

fn moved(shape: &ClusterShape) -> ClusterShape {
    shape.migrated(&group("web"), &other(), None)
}

fn commit() -> RunDecision {
    RunDecision::CommitMigration { group: group("web"), provider: other(), generation: 2 }
}

fn decide(state: &ClusterState, shape: &ClusterShape) -> Vec<RunDecision> {
    RunReconciler::new(state, shape, &Ledger::default(), FENCE).decide_by(RunRule::Migration, T0)
}

#[test]
fn only_an_open_migration_without_old_nodes_is_committed() {
    let old = shape(&[("web", 2)]);
    let new = moved(&old);
    let committed = new.with_migration_committed(&group("web"), 2);
    let table = [
        ([&old, &old], &old, false),
        ([&old, &old], &new, false),
        ([&new, &old], &new, false),
        ([&new, &new], &new, true),
        ([&new, &new], &committed, false),
    ];
    for (row, ([first, second], desired, commits)) in table.into_iter().enumerate() {
        let ready = |shape, name| in_stage(shape, name, stage(StageName::Dormant));
        let state = state([ready(first, "web-0"), ready(second, "web-1")]);
        assert_eq!(decide(&state, desired), Vec::from_iter(commits.then(commit)), "row {row}");
    }
    let line =
        "migration: it is committed once the nodes on other are verified and the old ones are gone";
    assert_eq!(explained(&state([]), &new, "web-0"), [line]);
    assert_eq!(explained(&state([]), &committed, "web-0"), [""; 0]);
}

#[test]
fn a_plan_predicts_the_commit_that_follows_the_last_old_lease() {
    for observation in [Millis::ZERO, Millis::from_secs(20)] {
        let old = web(1, 2, "v1", &with(|update| update.observation = observation));
        let mut world = World::new(old.clone(), T0);
        assert!(world.settle().is_some());
        let old_leases: Vec<_> = world.resources.keys().copied().collect();
        let plan = projected(&world.state, &old, &moved(&old), &Ledger::default(), world.now);
        assert_eq!(plan.decisions, [commit()], "observation of {observation}");

        world.reshape(moved(&old));
        let is_committed = (0..300).any(|_| {
            run(&mut world, 1, |_, _| Fate::Succeed);
            decide(&world.state, &world.shape) == [commit()]
        });
        assert!(is_committed && world.resources.len() == 2);
        assert!(old_leases.iter().all(|lease| !world.resources.contains_key(lease)));
    }
}

#[test]
fn a_plan_predicts_no_commit_for_a_group_that_cannot_move() {
    let old = shape(&[("web", 1)]);
    let hold = Hold { code: HoldCode::MassUnhealthy, text: Redacted::default(), since: T0 };
    let node = in_stage(&old, "web-0", stage(StageName::Dormant));
    let (state, new) = (ClusterState::restore([node], [(group("web"), hold)], T0), moved(&old));
    assert_eq!(projected(&state, &new, &new, &Ledger::default(), T0).decisions, []);
}
