//! Compares the reconciler with the model on random fleets and on every combination of one record's
//! fields.

use std::collections::BTreeSet;

use proptest::prelude::*;
use reconciler_core::{
    desired::{ClusterShape, DesiredRunState, Hooks, Probes},
    observed::ClusterState,
    reconcile::{Reason, reconcile},
    release::{Kind, Release, Step},
    time::Timestamp,
};

use super::{
    agrees,
    generator::{Generator, NOW},
};
use crate::{
    rollout::caution::cautious,
    rules::table::rows,
    support::builders::{at, group, node_spec, powered, state},
};

fn reasons(state: &ClusterState, shape: &ClusterShape, now: Timestamp) -> Vec<Reason> {
    let plan = reconcile(state, shape, now);
    agrees(state, shape, now, &plan);
    let all = plan.reasons.into_iter().chain(plan.second_reasons);
    all.map(|(_, reason)| reason).collect()
}

fn check_random_fleet(seed: u64) {
    let mut rng = Generator::new(seed);
    for _ in 0..8 {
        let shape = rng.shape();
        let state = rng.state(&shape);
        reasons(&state, &shape, at(NOW));
    }
}

/// The fleets have mostly groups without probes, because only those have a trial.
#[test]
fn model_agrees_on_cautious_updates() {
    let (mut trials, mut narrowed) = (0, 0);
    let mut unpaused = 0;
    for seed in 0..500 {
        let mut rng = Generator::new(seed);
        let mut plain = rng.shape();
        for name in ["db", "web"].map(group).iter().filter(|_| seed % 4 != 0) {
            plain = plain.with_own(name, &Probes::default(), &Hooks::default());
        }
        let (state, canary) = (rng.state(&plain), (seed % 3 != 1).then_some(1 + seed % 2));
        let canary = canary.map(|nodes| nodes.try_into().expect("a small number"));
        let shape =
            ["db", "web"].iter().fold(plain.clone(), |it, name| cautious(&it, name, canary));
        let forward = reasons(&state, &shape, at(NOW));
        let [with, without] = [&shape, &plain].map(|shape| reconcile(&state, shape, at(NOW)));
        trials += usize::from(with.waiting != without.waiting);
        narrowed += usize::from(with.transitions != without.transitions);
        let back = rolled_back(&shape);
        unpaused += usize::from(reasons(&state, &back, at(NOW)) != forward);
    }
    assert!(trials > 0 && narrowed > 0, "{trials} trials, {narrowed} narrowed updates");
    assert!(unpaused > 0, "no rollback goes past its canary");
}

/// `shape`, as if a person's rollback had given each group its revision.
fn rolled_back(shape: &ClusterShape) -> ClusterShape {
    let from = Some(node_spec("v9").revision());
    let steps = shape.groups().map(|spec| (spec.group.clone(), Step::new(from, spec.revision)));
    let release =
        Release { number: 1, kind: Kind::Rollback, groups: steps.collect(), ..Release::default() };
    let mut origin = shape.origin().clone();
    origin.releases.list.push(release.into());
    shape.with_origin(origin)
}

/// A regression case that random seeds rarely produce.
#[test]
fn mass_failure_waits_under_a_stalled_update() {
    check_random_fleet(4_945_434_704_545_766_745);
}

proptest! {
    #![proptest_config(proptest::test_runner::Config { failure_persistence: None, max_shrink_iters: 0, ..Default::default() })]

    #[test]
    fn model_agrees_on_random_fleets(seed: u64) {
        check_random_fleet(seed);
    }
}

/// Otherwise the comparison could miss a rule entirely.
#[test]
fn random_fleets_reach_every_rule() {
    let mut seen = BTreeSet::new();
    for seed in 0..2_000 {
        let mut rng = Generator::new(seed);
        let shape = rng.shape();
        let state = rng.state(&shape);
        seen.extend(reasons(&state, &shape, at(NOW)).iter().map(|reason| reason.rung.name()));
    }
    let missing: Vec<_> = RULES.iter().filter(|name| !seen.contains(*name)).collect();
    assert!(missing.is_empty(), "{missing:?}");
    assert_eq!(seen.len(), RULES.len(), "{seen:?}");
}

/// Every rule that the generator can reach. Provider pauses are covered by traces instead.
const RULES: [&str; 39] = [
    "ambiguous",
    "await-agent",
    "await-candidate",
    "await-endpoint",
    "await-others-gone",
    "await-probe",
    "await-second-gone",
    "await-turn",
    "backoff",
    "begin-delete",
    "came-back",
    "candidate",
    "dependents",
    "effect-pending",
    "expire",
    "gate",
    "give-up",
    "group-held",
    "held",
    "insert",
    "mark-destroyed",
    "observing",
    "off",
    "overshoot",
    "promote",
    "reap",
    "rest",
    "restart",
    "retry",
    "retune",
    "settle",
    "settling",
    "stabilising",
    "step",
    "time-out",
    "turn",
    "update-paused",
    "verifying",
    "working",
];

/// Stage × desired × open effect × due × retry × hold × deletion × run state.
#[test]
fn model_agrees_on_every_combination() {
    let mut n_rows = 0;
    for row in rows() {
        let (record, shape, now) = (row.record(), row.shape(), row.now());
        let plain = |power: &DesiredRunState| power.clone();
        let asked: [&dyn Fn(&DesiredRunState) -> DesiredRunState; 3] =
            [&plain, &|p| p.switched(true), &|p| p.restarted()];
        for asked in asked {
            let shape = powered(&shape, "web", asked);
            reasons(&state([record.clone()]), &shape, now);
            n_rows += 1;
        }
    }
    assert_eq!(n_rows, 10 * 3 * 5 * 3 * 8 * 3);
}
