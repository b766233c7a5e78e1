//! Moves, recoveries and retirements survive the failure and the repetition of each step.

use driver_sim::{
    RelocationDefect, SnapshotDefect, StepCoverage, StepFault, play_relocations, play_snapshots,
};

const SEEDS: u64 = 2_000;
/// The number of different steps that change a server.
const STEPS: usize = 13;

#[test]
fn relocations_keep_their_invariants_with_every_fault_in_every_step() {
    let mut coverage = StepCoverage::new();
    for seed in 0..SEEDS {
        let played = play_relocations(seed, None);
        for (step, faults) in played.unwrap_or_else(|broken| panic!("seed {seed}: {broken:?}")) {
            coverage.entry(step).or_default().extend(faults);
        }
    }
    assert_eq!(coverage.len(), STEPS, "{coverage:?}");
    for (step, faults) in coverage {
        assert_eq!(faults, StepFault::ALL.into(), "{step}");
    }
}

#[test]
fn defects_of_relocations_are_found() {
    for defect in RelocationDefect::ALL {
        let mut found = (0..SEEDS).filter_map(|seed| play_relocations(seed, Some(defect)).err());
        assert!(found.any(|broken| broken.law == defect.invariant()), "{defect:?}");
    }
}

#[test]
fn a_server_that_returns_with_an_earlier_disk_recovers() {
    let mut recoveries = 0;
    for seed in 0..SEEDS {
        let played = play_snapshots(seed, None);
        recoveries += played.unwrap_or_else(|broken| panic!("seed {seed}: {broken:?}"));
    }
    assert!(recoveries > SEEDS, "{recoveries}");
}

#[test]
fn defects_of_such_a_recovery_are_found() {
    for defect in SnapshotDefect::ALL {
        let mut found = (0..SEEDS).filter_map(|seed| play_snapshots(seed, Some(defect)).err());
        assert!(found.any(|broken| broken.law == defect.invariant()), "{defect:?}");
    }
}
