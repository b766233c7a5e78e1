//! The seeds: fixed ones, so that a change that breaks a law is noticed the same way everywhere, and fresh ones, so
//! that each change looks somewhere else.

use std::time::{SystemTime, UNIX_EPOCH};

use driver::sim::{Scenario, generate, run, shrink};

/// Plays seeds; the first that breaks a law is told as the shortest story that breaks it.
#[track_caller]
fn lawful(seeds: impl IntoIterator<Item = u64>) {
    for seed in seeds {
        let story = generate(seed);
        if let Some(broken) = run(&story).broken {
            let short = shrink(&story);
            panic!(
                "seed {seed} breaks {} at {} ms: {}\n{}\nmade short from `cargo xtask sim --seed {seed}`",
                broken.law,
                broken.at,
                broken.why,
                short.write()
            );
        }
    }
}

/// R72, and every law of the registry: 256 fixed seeds, a quarter each so that they run side by side.
#[test]
fn the_first_quarter_of_fixed_seeds_breaks_no_law() {
    lawful(0..64);
}

#[test]
fn the_second_quarter_of_fixed_seeds_breaks_no_law() {
    lawful(64..128);
}

#[test]
fn the_third_quarter_of_fixed_seeds_breaks_no_law() {
    lawful(128..192);
}

#[test]
fn the_last_quarter_of_fixed_seeds_breaks_no_law() {
    lawful(192..256);
}

/// This seed stalls a driver while a step is ambiguous.
#[test]
fn deadlines_that_move_after_a_stall_are_journaled() {
    lawful([1_798_233_462_004]);
}

/// Seeds that nobody played before: from the seed of the properties where one is given, or else from the clock.
#[test]
fn fresh_seeds_break_no_law() {
    let now = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() * 1_000;
    let given = std::env::var("PROPTEST_RNG_SEED");
    let first = given.map_or_else(|_none| now(), |seed| seed.parse().unwrap());
    println!("fresh seeds {first} to {}", first + 8);
    lawful(first..first + 8);
}

/// R74: the same seed gives the same bytes.
#[test]
fn equal_seeds_give_equal_bytes() {
    for seed in [3, 17, 40, 185] {
        let story = generate(seed);
        let (one, other) = (run(&story), run(&story));
        assert_eq!(one, other, "seed {seed}");
        let read = Scenario::read(&story.write()).unwrap();
        assert_eq!(run(&read).trace, one.trace, "seed {seed}, written and read");
    }
}
