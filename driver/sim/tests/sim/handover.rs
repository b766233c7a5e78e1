//! The lead goes to a driver that can do the work, and does not flap.

use std::collections::BTreeSet;

use driver_sim::{HandoverDefect, play_handovers};

const SEEDS: u64 = 100;

#[test]
fn handovers_keep_their_invariants() {
    let play = |seed| play_handovers(seed, None).unwrap_or_else(|it| panic!("seed {seed}: {it:?}"));
    // Every wait has reached its limit after five handovers in a row.
    let rows: BTreeSet<u32> = (0..SEEDS).map(|seed| play(seed).min(6)).collect();
    assert_eq!(rows, (0..=6).collect(), "the lengths of the rows of handovers");
}

#[test]
fn defects_of_handovers_are_found() {
    for defect in [HandoverDefect::StreakForgotten, HandoverDefect::WaitForgotten] {
        let broken = (0..SEEDS).find_map(|seed| play_handovers(seed, Some(defect)).err());
        assert_eq!(broken.map(|it| it.law), Some(defect.invariant()), "{defect:?}");
    }
}
