//! Runs fixed seeds, so that regressions reproduce everywhere, and fresh seeds, so that each run
//! explores new scenarios.

use std::time::{SystemTime, UNIX_EPOCH};

use driver_sim::{Group, Input, Scenario, Script, Timed, generate, play, run};
use reconciler_core::desired::{GateCondition, GroupKind};

/// Runs these seeds, and returns their traces. Panics at the first violation.
#[track_caller]
fn assert_invariants(seeds: impl IntoIterator<Item = u64>) -> String {
    let mut traces = String::new();
    for seed in seeds {
        let outcome = play(&Script::generate(seed));
        traces.push_str(&outcome.trace);
        if let Some(broken) = outcome.broken {
            panic!(
                "seed {seed} violates {} at {} ms: {}\n`cargo xtask sim --seed {seed}` shrinks it",
                broken.law, broken.at, broken.why
            );
        }
    }
    traces
}

/// The fixed seeds are split over tests of this many, which can run side by side.
const PART: u64 = 64;

/// Runs one part of the seeds 0 to 255, and asserts that their traces have each of `expected`.
#[track_caller]
fn assert_part(part: u64, expected: &[&str]) {
    let traces = assert_invariants(part * PART..(part + 1) * PART);
    let missing: Vec<_> = expected.iter().filter(|text| !traces.contains(**text)).collect();
    assert!(missing.is_empty(), "no seed has {missing:?}");
}

#[test]
fn fixed_seeds_hold_from_0() {
    assert_part(0, &["left behind on", "is committed", "max_total", "confirmed: Drain"]);
}

#[test]
fn fixed_seeds_hold_from_64() {
    assert_part(1, &["restart budget", "maintenance windows block", "refused by [supply]"]);
}

/// Every fourth seed from 131 on has resources. These go through each of their transitions.
#[test]
fn fixed_seeds_hold_from_128() {
    let transitions = [
        "volume.data: removed",
        "network.odd: removed",
        "Lost(true)",
        "found by the inspection",
        "gone, although",
        "volume.data: updating",
    ];
    assert_part(2, &transitions);
}

#[test]
fn fixed_seeds_hold_from_192() {
    assert_part(3, &["deferred"]);
}

#[test]
fn some_fixed_seeds_have_several_groups_with_one_fixed_port() {
    let setups = (0..4 * PART).filter_map(|seed| Script::generate(seed).setup);
    let groups: Vec<_> = setups.map(|it| it.fixed_port.len()).filter(|count| *count > 0).collect();
    assert!(groups.len() >= 8 && groups.iter().any(|count| *count > 1), "{groups:?}");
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

/// Few seeds pass a machine on by themselves. These get the keys for that, and trials that end.
#[test]
fn machines_pass_on_between_all_other_faults() {
    let first = std::env::var("LEVELHEAD_FAULT_SEED").map_or(0, |seed| seed.parse().unwrap());
    let rents = |script: &Script| {
        let training = script.setup.as_ref().and_then(|setup| setup.training.as_ref());
        training.is_some_and(|(provider, _)| provider == "rented")
    };
    let mut traces = String::new();
    for mut script in (first..).map(Script::generate).filter(rents).take(8) {
        let seed = script.scenario.seed;
        let setup = script.setup.as_mut().unwrap();
        setup.stop_after.get_or_insert(120);
        setup.release_after = Some(100);
        setup.at_once = (seed % 3 != 0).then_some(1);
        let inputs = &mut script.scenario.inputs;
        for turn in 0..6 {
            let input = Input::Exit(format!("train-{}", turn % 3), 0);
            inputs.push(Timed { at: 30_000 * (turn + 1), input });
        }
        inputs.push(Timed { at: 110_000, input: Input::Revise("train".to_owned(), 1) });
        inputs.sort_by_key(|timed| timed.at);
        let outcome = play(&script);
        assert_eq!(outcome.broken, None, "seed {seed}:\n{}\n{}", script.write(), outcome.trace);
        traces.push_str(&outcome.trace);
    }
    for text in ["its machine goes to", "keeping its machine"] {
        assert!(traces.contains(text), "no seed from {first} has {text:?}");
    }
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
    for seed in [3, 17, 40, 50, 187] {
        let script = Script::generate(seed);
        let one = play(&script);
        assert_eq!(play(&Script::read(&script.write()).unwrap()), one, "seed {seed}");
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
