//! Runs fixed seeds, so that regressions reproduce everywhere, and fresh seeds, so that each run
//! explores new scenarios.

use std::{
    num::NonZero,
    thread,
    time::{SystemTime, UNIX_EPOCH},
};

use driver_sim::{
    Counts, Group, Input, Scenario, Script, Timed, all_invariants, generate, play, play_counted,
    run,
};
use reconciler_core::desired::{GateCondition, GroupKind};

/// Of the seeds 0 to 255, quick ones that together reach every precondition and situation several
/// times. `cargo xtask sim --fixed` runs all 256, and lists those that reach the rare preconditions.
const FIXED: [u64; 73] = [
    5, 9, 10, 13, 21, 22, 29, 31, 33, 37, 38, 41, 44, 45, 49, 54, 55, 57, 69, 73, 77, 80, 88, 89,
    90, 93, 94, 104, 109, 112, 118, 119, 130, 133, 134, 135, 136, 137, 138, 143, 145, 149, 151,
    155, 161, 164, 165, 169, 171, 174, 175, 176, 180, 185, 187, 193, 198, 199, 200, 201, 208, 210,
    211, 215, 217, 219, 232, 234, 235, 251, 253, 254, 255,
];

/// Texts that the traces of the fixed seeds must have.
const SITUATIONS: &[&str] = &[
    "left behind on",
    "is committed",
    "max_total",
    "confirmed: Drain",
    "restart budget",
    "maintenance windows block",
    "refused by [supply]",
    "volume.data: removed",
    "network.odd: removed",
    "Lost(true)",
    "found by the inspection",
    "gone, although",
    "volume.data: updating",
    "deferred",
    "> LoseServer",
    "> CopyJournal",
    "> CodeMissing",
    "> Outage",
    "idle_limit of",
];

/// Runs a seed, and returns its trace and how often each precondition held. Panics at a violation.
fn assert_invariants(seed: u64) -> (String, Counts) {
    let (outcome, counts) = play_counted(&Script::generate(seed));
    if let Some(broken) = outcome.broken {
        panic!(
            "seed {seed} violates {} at {} ms: {}\n`cargo xtask sim --seed {seed}` shrinks it",
            broken.law, broken.at, broken.why
        );
    }
    (outcome.trace, counts)
}

/// Shares the seeds among the cores. They stay one test, because only all together reach everything.
fn play_fixed_seeds() -> Vec<(String, Counts)> {
    let cores = thread::available_parallelism().map_or(1, NonZero::get);

    thread::scope(|scope| {
        let mut shards = Vec::new();
        for seeds in FIXED.chunks(FIXED.len().div_ceil(cores)) {
            shards.push(
                scope.spawn(|| seeds.iter().copied().map(assert_invariants).collect::<Vec<_>>()),
            );
        }
        shards.into_iter().flat_map(|shard| shard.join().expect("a seed has failed")).collect()
    })
}

#[test]
fn fixed_seeds_hold_and_reach_the_precondition_of_every_invariant() {
    let played = play_fixed_seeds();
    let mut unreached = SITUATIONS.to_vec();
    unreached.retain(|text| !played.iter().any(|(trace, _)| trace.contains(text)));
    for name in all_invariants().map(|invariant| invariant.name) {
        let by_seed: Vec<u64> =
            played.iter().filter_map(|(_, counts)| counts.get(name).copied()).collect();
        println!("{:>3} seeds {:>7} events  {name}", by_seed.len(), by_seed.iter().sum::<u64>());
        if by_seed.is_empty() {
            unreached.push(name);
        }
    }
    assert!(
        unreached.is_empty(),
        "no fixed seed reaches {unreached:?}; add one that does, or extend src/scenario/plots.rs"
    );
}

#[test]
fn some_fixed_seeds_have_several_groups_with_one_fixed_port() {
    let setups = (0..256).filter_map(|seed| Script::generate(seed).setup);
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
        setup.at_once = (seed % 3 != 0 || setup.matrix).then_some(1);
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
    for seed in first..first + 8 {
        assert_invariants(seed);
    }
}

#[test]
fn same_seed_gives_the_same_trace() {
    for seed in [3, 17, 40, 151, 187] {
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
