//! Tests the simulator itself: it must find every seeded bug.

use driver_sim::{Bug, Scenario, all_invariants, generate, run, shrink};

/// Each bug must be found within this many seeds.
const SEEDS: u64 = 64;

/// A seed that exposes each bug, which saves the search. If a change makes one miss, the test still
/// passes, more slowly, and prints its replacement.
const KNOWN: &[(Bug, u64)] = &[
    (Bug::EffectBeforeIntent, 6),
    (Bug::PromiseBeforeSync, 6),
    (Bug::TornCommit, 6),
    (Bug::UnfencedWrites, 6),
    (Bug::StaleFence, 6),
    (Bug::StepReplayed, 6),
    (Bug::BackoffForgotten, 1),
    (Bug::PendingForgotten, 6),
    (Bug::LeaseForgotten, 1),
    (Bug::HoldForgotten, 1),
    (Bug::DeletionForgotten, 6),
    (Bug::RolloutForgotten, 6),
    (Bug::GatesForgotten, 8),
    (Bug::ListingIsProof, 6),
    (Bug::BlindIsAbsent, 30),
    (Bug::DoubtIsRefusal, 20),
    (Bug::DestroyBelieved, 6),
    (Bug::OrphansHidden, 30),
    (Bug::ExitInvented, 6),
];

/// A scenario that exposes `bug`. After the known seed, small fleets are tried first because they
/// are the quickest to simulate.
fn found(bug: Bug) -> Option<Scenario> {
    let is_known = |scenario: &Scenario| KNOWN.contains(&(bug, scenario.seed));
    let nodes = |scenario: &Scenario| scenario.groups.iter().map(|group| group.count).sum::<u32>();
    let mut scenarios: Vec<_> =
        (0..SEEDS).map(|seed| Scenario { bug: Some(bug), ..generate(seed) }).collect();
    scenarios.sort_by_key(|scenario| (!is_known(scenario), nodes(scenario)));
    let scenario = scenarios.into_iter().find(|scenario| run(scenario).broken.is_some())?;
    #[expect(clippy::print_stdout, reason = "a note for whoever reads the test's output")]
    if !is_known(&scenario) {
        println!("put (Bug::{bug:?}, {}) in KNOWN", scenario.seed);
    }
    Some(scenario)
}

#[test]
fn every_seeded_bug_is_found() {
    let missed: Vec<_> = Bug::ALL.into_iter().filter(|bug| found(*bug).is_none()).collect();
    assert!(missed.is_empty(), "{missed:?}");
}

#[test]
fn shrunk_scenario_is_short_and_violates_the_same_invariant() {
    for bug in [Bug::BlindIsAbsent, Bug::PromiseBeforeSync] {
        let scenario = found(bug).unwrap();
        let short = shrink(&scenario);
        let invariant = |scenario: &Scenario| run(scenario).broken.map(|broken| broken.law);
        assert_eq!(invariant(&short), invariant(&scenario));
        assert!(short.inputs.len() <= 10, "{}", short.write());
        assert_eq!(invariant(&Scenario::read(&short.write()).unwrap()), invariant(&scenario));
    }
}

#[test]
fn invariants_have_unique_names_and_descriptions() {
    let mut names: Vec<&str> = all_invariants().map(|invariant| invariant.name).collect();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), all_invariants().count());
    assert!(
        all_invariants().all(|invariant| !invariant.cites.is_empty() && !invariant.says.is_empty())
    );
}
