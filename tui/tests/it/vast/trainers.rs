//! Hugging Face's Trainer and Lightning, with preemptions. `cargo xtask torch` runs these tests.

use std::{
    fs,
    path::Path,
    time::{Duration, SystemTime},
};

use executor_testing::skip;
use serde_json::{Value, json};

use super::support::Vast;
use crate::support::world::{World, until_true};

const PROGRAMS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/vast/training");
const TORCHRUN: &str = "LEVELHEAD_TORCHRUN";
/// Each program saves this often.
const SAVES: usize = 12;

/// The lines that the programs have written to the file `name`.
fn lines(world: &World, name: &str) -> Vec<String> {
    let text = fs::read_to_string(world.dir().join(name)).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

/// Starts `command` on `count` machines, with the programs of the installation that has `torchrun`.
fn submit(vast: &Vast, command: &str, count: u32) -> World {
    let torchrun = std::env::var(TORCHRUN).unwrap();
    let bin = Path::new(&torchrun).parent().unwrap().display();
    let mut world = vast.world();
    let dir = world.dir().display().to_string();
    fs::create_dir(world.dir().join("app")).unwrap();
    for file in ["hugging_face.py", "lightning_module.py", "observed.py"] {
        fs::copy(Path::new(PROGRAMS).join(file), world.dir().join("app").join(file)).unwrap();
    }
    let is_together = count > 1;
    let group = format!(
        "kind = 'job'\ncount = {count}\ntogether = {is_together}\nvast.interruptible = true\n\
         boot.source = 'app'\nboot.command = '{bin}/{command} {{data}}/out {dir}'\n\
         boot.stop_grace = '2s'\nboot.env.OMP_NUM_THREADS = '1'\npolicy.restart.attempts = 10\n\
         outputs = {{ from = 'out', every = '1s', mirror = true, shared = {is_together} }}"
    );
    vast.write(&world, "", &group);
    world.drive();
    world.expect(0, &["up", "--yes", "--detach"]);
    world
}

/// Waits for the end of the job, and returns the digest of its weights.
fn finish(vast: &Vast, world: &World) -> String {
    world.expect(0, &["wait", "--timeout", "5m"]);
    until_true("the machines are released", || vast.live().is_empty());
    let digest = fs::read_to_string(world.dir().join("results/gpu-0/weights")).unwrap();
    world.expect(0, &["down", "--yes"]);
    digest
}

/// Takes a machine away three times: during a save, and at two random moments.
fn preempt(vast: &Vast, world: &World, seed: usize) {
    for round in 0..3 {
        until_true("the job has started", || lines(world, "starts").len() > round);
        let saves = lines(world, "saves").len();
        until_true("a second save begins", || lines(world, "saves").len() >= saves + 2);
        let random = seed / 10_usize.pow(round.try_into().unwrap());
        if round != 1 {
            // Nothing is expected to have happened by then.
            std::thread::sleep(Duration::from_millis((random % 3_000).try_into().unwrap()));
        }
        let live: Vec<Value> = vast.live();
        vast.order(&json!({"act": [live[random % live.len()]["id"], "outbid"]}));
    }
}

fn resumes_exactly(command: &str, count: u32) {
    if std::env::var_os(TORCHRUN).is_none() {
        return skip::because("needs PyTorch; run `cargo xtask torch`");
    }
    let Some(vast) = Vast::start() else { return };
    vast.order(&json!({"own_networks": count > 1, "same_homes": true}));
    let uninterrupted = submit(&vast, command, count);
    let expected = finish(&vast, &uninterrupted);
    assert_eq!(lines(&uninterrupted, "starts"), ["0"]);
    assert_eq!(lines(&uninterrupted, "saves").len(), SAVES);

    let seed = SystemTime::UNIX_EPOCH.elapsed().unwrap().subsec_nanos().try_into().unwrap();
    let world = submit(&vast, command, count);
    preempt(&vast, &world, seed);
    let weights = finish(&vast, &world);
    let starts = lines(&world, "starts");
    assert_eq!(weights, expected, "seed {seed}; started at the steps {starts:?}");
    assert!(starts.len() >= 4 && starts.last().unwrap() != "0", "seed {seed}: {starts:?}");
    let results = fs::read_dir(world.dir().join("results/gpu-0")).unwrap();
    let names: Vec<_> =
        results.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    let checkpoints = names.iter().filter(|name| name.starts_with("checkpoint-"));
    assert_eq!(checkpoints.count(), 2, "the rotation is mirrored: {names:?}");
}

#[test]
fn hugging_face_on_one_machine() {
    resumes_exactly("python3 hugging_face.py", 1);
}

#[test]
fn hugging_face_on_two_machines() {
    resumes_exactly("torchrun hugging_face.py", 2);
}

#[test]
fn lightning_on_one_machine() {
    resumes_exactly("python3 lightning_module.py", 1);
}

#[test]
fn lightning_on_two_machines() {
    resumes_exactly("python3 lightning_module.py", 2);
}
