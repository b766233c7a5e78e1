//! Runs fixed seeds, so that regressions reproduce everywhere, and fresh seeds, so that each run
//! explores new scenarios.

use std::time::{SystemTime, UNIX_EPOCH};

use driver_sim::{Group, Input, Scenario, Timed, generate, run, shrink};
use reconciler_core::desired::{GateCondition, GroupKind};

/// Runs these seeds, and returns their traces. Panics with a shrunk scenario at the first violation.
#[track_caller]
fn assert_invariants(seeds: impl IntoIterator<Item = u64>) -> String {
    let mut traces = String::new();
    for seed in seeds {
        let scenario = generate(seed);
        let outcome = run(&scenario);
        traces.push_str(&outcome.trace);
        if let Some(broken) = outcome.broken {
            let short = shrink(&scenario);
            panic!(
                "seed {seed} violates {} at {} ms: {}\n{}\nshrunk from `cargo xtask sim --seed {seed}`",
                broken.law,
                broken.at,
                broken.why,
                short.write()
            );
        }
    }
    traces
}

/// Runs the first 16 seeds, or as many as `LEVELHEAD_SIM_SEEDS` says.
#[test]
fn invariants_hold_for_fixed_seeds() {
    let count = std::env::var("LEVELHEAD_SIM_SEEDS").map_or(16, |count| count.parse().unwrap());
    assert_invariants(0..count);
}

/// Every fourth seed from 131 on has resources. The test ends once it has seen each transition, for
/// which the first four seeds here are enough.
#[test]
fn invariants_hold_through_each_transition_of_a_resource() {
    let mut missing = vec![
        "volume.data: removed",
        "network.odd: removed",
        "Lost(true)",
        "found by the inspection",
        "gone, although",
        "volume.data: updating",
    ];
    for seed in [195, 199, 211, 231].into_iter().chain((131..256).step_by(4)) {
        let trace = assert_invariants([seed]);
        missing.retain(|text| !trace.contains(text));
        if missing.is_empty() {
            return;
        }
    }
    panic!("no scenario has {missing:?}");
}

/// The disk fills up again and again, between all other faults of these seeds.
#[test]
fn driver_outlasts_a_full_disk() {
    for seed in [1, 2, 3, 5, 8, 195] {
        let mut scenario = generate(seed);
        let full = |timed: &Timed| Timed { at: timed.at, input: Input::FullDisk };
        let inputs = scenario.inputs.chunks(3).flat_map(|some| [&[full(&some[0])], some].concat());
        scenario.inputs = inputs.collect();
        let outcome = run(&scenario);
        assert_eq!(outcome.broken, None, "seed {seed}:\n{}", scenario.write());
        assert!(outcome.trace.contains("without a writable journal"), "seed {seed}");
    }
}

/// This seed stalls a driver while a step is ambiguous.
#[test]
fn deadlines_that_move_after_a_stall_are_journaled() {
    assert_invariants([1_798_233_462_004]);
}

/// Starts from `PROPTEST_RNG_SEED` if it is set, and otherwise from the current time.
#[test]
fn invariants_hold_for_fresh_seeds() {
    let now = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() * 1_000;
    let given = std::env::var("PROPTEST_RNG_SEED");
    let first = given.map_or_else(|_none| now(), |seed| seed.parse().unwrap());
    println!("fresh seeds {first} to {}", first + 8);
    assert_invariants(first..first + 8);
}

#[test]
fn same_seed_gives_the_same_trace() {
    for seed in [3, 17, 40, 187] {
        let scenario = generate(seed);
        let (one, other) = (run(&scenario), run(&scenario));
        assert_eq!(one, other, "seed {seed}");
        let read = Scenario::read(&scenario.write()).unwrap();
        assert_eq!(run(&read).trace, one.trace, "seed {seed}, written and read");
    }
}

#[test]
fn groups_that_restart_together_keep_their_order() {
    let group = |name: &str, after: Option<&str>| Group {
        name: name.to_owned(),
        count: 3,
        provider: "strict".to_owned(),
        kind: GroupKind::Service,
        surge: 0,
        after: after.map(|on| (on.to_owned(), GateCondition::Started)),
        probed: false,
    };
    let restart = |(at, name): (u64, &str)| Timed { at, input: Input::Restart(name.to_owned()) };
    let inputs = [(60_000, "db"), (60_100, "web")].map(restart).into();
    let groups = vec![group("db", None), group("web", Some("db"))];
    let outcome = run(&Scenario { seed: 1, bug: None, groups, inputs });
    assert!(outcome.broken.is_none(), "{:?}", outcome.broken);
}
