//! Sweeps, data sets, earlier states, and the machines that have nothing to do.

use std::fs;

use serde_json::json;

use super::support::{Vast, machines, shows};
use crate::support::world::{World, until_true};

pub(super) fn read(world: &World, path: &str) -> String {
    fs::read_to_string(world.dir().join(path)).unwrap_or_default()
}

/// The keys of a job. Its `$1` is the folder of the outputs, and `$2` that of the test.
pub(super) fn job(world: &World, script: &str) -> String {
    fs::create_dir_all(world.dir().join("app")).unwrap();
    fs::write(world.dir().join("app/run.sh"), script).unwrap();
    format!(
        "kind = 'job'\nboot.source = 'app'\nboot.command = 'sh run.sh {{data}}/out {}'\n\
         outputs = {{ from = 'out', every = '1s' }}\n",
        world.dir().display()
    )
}

#[test]
fn each_trial_of_a_matrix_runs_once_in_a_clean_folder_with_its_inputs() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    let keys = job(&world, "echo $LR >>$2/starts; echo $LR >>seen; cat seen data/set >$1/model");
    fs::create_dir(world.dir().join("app/data")).unwrap();
    fs::write(world.dir().join("app/data/set"), "images").unwrap();
    fs::write(world.dir().join("app/large"), vec![0; 2 << 20]).unwrap();
    fs::write(world.dir().join("app/.gitignore"), "large\ndata\n").unwrap();
    let write = |more: &str| {
        vast.write(&world, "", &format!("{keys}at_once = 1\ninputs = 'app/data'\n{more}"));
    };
    write("matrix.LR = [1e-3, '{slot}']");
    shows(&world, 0, "up --yes", "leaves out the ignored large (2 MiB or more);");
    assert_eq!(read(&world, "results/gpu-1/model"), "{slot}\nimages");
    world.expect(0, &["down", "--yes"]);

    write("matrix.LR = [7, '{slot}']\nshape.disk = '30G'");
    shows(&world, 0, "up --yes", "do not run again");
    assert_eq!(read(&world, "starts"), "1e-3\n{slot}\n7\n");
    shows(&world, 0, "status", "gpu-2: LR=7 on 1x RTX 4090");
    assert!(read(&world, "results/gpu-2/.levelhead/run.json").contains("1x RTX 4090"));
    assert_eq!((vast.instances().len(), vast.live().len()), (2, 0));
    fs::remove_dir_all(world.dir().join("results/gpu-1")).unwrap();
    shows(&world, 0, "up --yes", "results/gpu-1 was moved or deleted");
    world.expect(0, &["restart", "gpu-1", "--yes"]);
    assert!(read(&world, "starts").ends_with("7\n{slot}\n"));
}

#[test]
fn job_returns_to_its_previous_run_and_to_a_state_that_loads() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let script = "if [ -e $1/model -a -e $2/spoil ]; then exec grep good $1/model; fi\n\
                  if [ -e $2/spoil ]; then echo new >$1/model; exec sleep 600; fi\n\
                  test -e $1/model || echo good >$1/model; echo >>$2/starts\n\
                  until [ -e $2/spoil ]; do sleep 0.1; done\n\
                  echo broken >$1/model; exec sleep 600";
    vast.write(&world, "", &job(&world, script));
    let arrives =
        |world: &World, text| until_true(text, || read(world, "results/gpu-0/model") == text);
    world.drive();
    world.expect(0, &["up", "--yes", "--detach"]);
    arrives(&world, "good\n");
    shows(&world, 0, "up --yes --resume --detach", "because no earlier run of the job is known");
    world.stop_drivers();
    vast.write(&world, "", &(job(&world, script) + "shape.disk = '30G'"));
    shows(&world, 0, "up --dry-run", "resumes from its last checkpoint");
    world.drive();
    world.expect(0, &["up", "--yes", "--detach"]);
    until_true("it has resumed", || read(&world, "starts") == "\n\n");
    fs::write(world.dir().join("spoil"), "").unwrap();
    arrives(&world, "broken\n");
    world.expect(0, &["down", "--yes"]);
    world.expect(0, &["up", "--yes", "--detach"]);
    arrives(&world, "new\n");
    let (previous, moved) = (world.dir().join("results/gpu-0.1"), world.dir().join("best"));
    fs::rename(&previous, &moved).unwrap();
    shows(&world, 0, "up --yes --resume --detach", "so --resume changes nothing");
    fs::rename(&moved, &previous).unwrap();
    shows(&world, 0, "up --yes --resume", "returns to the checkpoint of its previous run");
    assert_eq!(read(&world, "results/gpu-0/model"), "good\n");
    shows(&world, 0, "status", "resumes from an earlier state");
    shows(&world, 0, "up --yes --resume", "earlier run, because the job has resumed already");
}

#[test]
fn sweep_waits_for_an_offer_and_holds_after_two_trials_fail_alike() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    let keys = job(&world, "test -e $2/fixed || { echo no module $SEED; exit 1; }; echo >$1/model");
    vast.write(
        &world,
        "",
        &(keys + "at_once = 1\nmatrix.SEED = [1, 2, 3]\npolicy.restart.attempts = 1"),
    );
    vast.order(&json!({"offers": 0}));
    let waited = world.run(&["up", "--yes", "--timeout", "3s"]);
    assert!(!waited.err.contains("crash"), "{}", waited.err);
    vast.order(&json!({"offers": 12}));
    shows(&world, 72, "up --yes", "failed alike");
    assert_eq!((vast.instances().len(), vast.live().len()), (2, 0));
    fs::write(world.dir().join("fixed"), "").unwrap();
    world.expect(0, &["run", "gpu", "--yes"]);
}

#[test]
fn open_command_keeps_a_machine_that_is_stopped_afterwards() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    vast.write(&world, "stop_after = '8s'", &job(&world, "echo >$1/model; exec sleep 600"));
    world.drive();
    world.expect(0, &["up", "--yes", "--detach"]);
    until_true("it runs", || !read(&world, "results/gpu-0/model").is_empty());
    world.expect(0, &["stop", "gpu", "--yes"]);
    world.expect(
        0,
        &["exec", "gpu-0", "--", "sh", "-c", "sleep 10; echo 1 >$LEVELHEAD_DATA/out/score"],
    );
    until_true("the score is home", || read(&world, "results/gpu-0/score") == "1\n");
    until_true("the machine is stopped", || vast.live()[0]["state"] == "stopped");
}

#[test]
fn offer_fits_the_image_and_its_disk_survives_a_lack_of_credit() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let keys = job(&world, "echo >$1/model; test -e mark || { touch mark; exec sleep 600; }");
    vast.write(&world, "", &(keys + "vast.interruptible = true\nvast.datacenter = true"));
    vast.order(&json!({"offer_fields": {"2": {"compute_cap": 1200}, "5": {"compute_cap": 520}}}));
    world.drive();
    world.expect(0, &["up", "--yes", "--detach"]);
    until_true("it runs", || !read(&world, "results/gpu-0/model").is_empty());
    vast.order(&json!({"credit": 0}));
    until_true("it is kept", || world.run(&["status"]).out.contains("keeps its disk"));
    vast.order(&json!({"credit": 5}));
    vast.order(&json!({"act": [9000, "resumed"]}));
    world.until_state("converged");
    assert_eq!(machines(&vast.instances()), [508]);
}

#[test]
fn ranks_wait_for_offers_and_their_time_limit_needs_no_driver() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let keys = job(&world, "trap 'echo >>$2/saved; exit 0' TERM; echo >$1/model; sleep 600")
        + "count = 2\ntogether = true\ntime_limit = '30s'\npolicy.restart.attempts = 1";
    vast.write(&world, "stop_after = '8s'", &keys);
    vast.order(&json!({"offers": 0}));
    world.drive();
    world.expect(0, &["up", "--yes", "--detach"]);
    let waited = world.run(&["wait", "--timeout", "15s"]);
    assert!(waited.code != 72 && waited.code != 0, "{waited:?}");
    vast.order(&json!({"offers": 12}));
    until_true("both run", || {
        ["0", "1"].iter().all(|rank| !read(&world, &format!("results/gpu-{rank}/model")).is_empty())
    });
    world.stop_drivers();
    until_true("both machines are stopped", || {
        vast.live().iter().filter(|machine| machine["state"] == "stopped").count() == 2
    });
    assert_eq!(read(&world, "saved"), "\n\n");
    world.drive();
    world.expect(72, &["wait"]);
}

#[test]
fn job_that_ends_in_time_without_a_driver_stops_its_machine_and_is_not_repeated() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let script =
        "echo >>$2/starts; sleep 900 & until [ -e $2/end ]; do sleep 0.1; done; echo >$1/model";
    vast.write(&world, "stop_after = '10s'", &(job(&world, script) + "time_limit = '30s'"));
    world.drive();
    world.expect(0, &["up", "--yes", "--detach"]);
    until_true("it runs", || world.status()["ready"] == 1);
    let limit = std::time::Instant::now() + std::time::Duration::from_secs(31);
    world.stop_drivers();
    fs::write(world.dir().join("end"), "").unwrap();
    until_true("its limit is over", || std::time::Instant::now() > limit);
    world.expect(0, &["up", "--yes"]);
    assert_eq!(read(&world, "starts"), "\n", "{}", world.expect(0, &["events"]).out);
    assert_eq!(vast.instances().len(), 1);
}
