//! Tests the simulator itself: it must find every seeded bug.

use driver::sim::{Bug, INVARIANTS, Scenario, generate, run, shrink};

/// Each bug must be found within this many seeds.
const SEEDS: u64 = 64;

fn with(bug: Bug, seed: u64) -> Scenario {
    Scenario { bug: Some(bug), ..generate(seed) }
}

/// The first scenario that exposes `bug`.
fn found(bug: Bug) -> Option<Scenario> {
    (0..SEEDS).map(|seed| with(bug, seed)).find(|scenario| run(scenario).broken.is_some())
}

fn assert_found(bugs: &[Bug]) {
    let missed: Vec<_> = bugs.iter().filter(|bug| found(**bug).is_none()).collect();
    assert!(missed.is_empty(), "{missed:?}");
}

#[test]
fn first_half_of_seeded_bugs_is_found() {
    assert_found(&Bug::ALL[..Bug::ALL.len() / 2]);
}

#[test]
fn second_half_of_seeded_bugs_is_found() {
    assert_found(&Bug::ALL[Bug::ALL.len() / 2..Bug::ALL.len() - 1]);
}

/// The last bug only prevents convergence, so its scenarios run to their time limit.
#[test]
fn last_seeded_bug_is_found() {
    assert_found(&Bug::ALL[Bug::ALL.len() - 1..]);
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
    let mut names: Vec<&str> = INVARIANTS.iter().map(|invariant| invariant.name).collect();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), INVARIANTS.len());
    assert!(
        INVARIANTS
            .iter()
            .all(|invariant| !invariant.cites.is_empty() && !invariant.says.is_empty())
    );
}
