//! Bad luck, bad machines and bad code, and work that is finished.

use std::{collections::BTreeSet, fs};

use serde_json::json;

use super::{
    experiments::{job, read},
    support::{Vast, machines, shows},
};
use crate::support::world::{World, until_true};

#[test]
fn job_that_saves_on_each_machine_outlasts_its_attempts_under_one_id() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let script = "echo $LEVELHEAD_JOB_ID $PYTHONUNBUFFERED $PIP_BREAK_SYSTEM_PACKAGES >>$2/starts\n\
                  head -c 100000 /dev/urandom >new; mv new $1/model_$(wc -l <$2/starts); exec sleep 600";
    vast.write(&world, "", &(job(&world, script) + "vast.interruptible = true"));
    world.drive();
    world.expect(0, &["up", "--yes", "--detach"]);

    for save in 1..=6 {
        let newest = format!("would resume from model_{save}");
        until_true(&newest, || world.run(&["status"]).out.contains(&newest));
        if save < 6 {
            vast.order(&json!({"act": [vast.live()[0]["id"], "outbid"]}));
        }
    }

    shows(&world, 0, "status", "resumed from model_5");
    let starts = read(&world, "starts");
    let distinct: BTreeSet<_> = starts.lines().collect();
    assert!(distinct.len() == 1 && starts.ends_with(" 1 1\n"), "{starts}");
}

#[test]
fn machine_that_was_given_up_for_crashes_is_not_rented_again() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let keys = job(&world, "echo >>$2/starts; test $(wc -l <$2/starts) -gt 4 && echo >$1/model");
    vast.write(&world, "", &keys);
    // With one offer, only the refusal keeps the job from the cheapest machine.
    vast.order(&json!({"offers": 1}));
    world.drive();
    world.expect(0, &["up", "--yes", "--detach"]);
    until_true("it waits for another", || {
        world.run(&["events"]).out.contains("on which the job has not crashed")
    });
    assert_eq!(machines(&vast.instances()), [500]);
}

#[test]
fn fallback_costs_no_attempt_and_leaves_the_results_alone() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let script = "if [ -e $1/model ]; then grep good $1/model && echo >$2/resumed && exec sleep 600; exit 1; fi\n\
                  echo good >$1/model; until [ -e $2/spoil ]; do sleep 0.1; done\n\
                  echo broken >$1/model; exec sleep 600";
    let keys = job(&world, script) + "vast.interruptible = true\npolicy.restart.attempts = 2";
    vast.write(&world, "", &keys);
    world.drive();
    world.expect(0, &["up", "--yes", "--detach"]);
    until_true("the first save is home", || read(&world, "results/gpu-0/model") == "good\n");
    fs::write(world.dir().join("spoil"), "").unwrap();
    until_true("the second is home", || read(&world, "results/gpu-0/model") == "broken\n");

    vast.order(&json!({"act": [vast.live()[0]["id"], "outbid"]}));
    until_true("it has gone back", || read(&world, "resumed") == "\n");
    assert_eq!(world.status()["nodes"][0]["failures"], 1);
    world.expect(0, &["down", "--yes"]);
    assert_eq!(read(&world, "results/gpu-0/model"), "broken\n");
}

#[test]
fn finished_trials_are_kept_through_edits_and_dropped_ones_hold_nothing() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    let keys = job(&world, "echo $LR >>$2/starts; test $LR -lt 500 && echo $LR >$1/model");
    let write = |values: &str| {
        let more = format!("at_once = 1\npolicy.restart.attempts = 1\nmatrix.LR = [{values}]");
        vast.write(&world, "", &format!("{keys}{more}"));
    };
    write("512, 1024, 2048");
    shows(&world, 72, "up --yes", "failed alike");
    write("1");
    world.expect(0, &["up", "--yes"]);

    write("1, 2");
    fs::write(world.dir().join("app/plot.py"), "").unwrap();
    shows(&world, 0, "plan", "run again: 1. To leave them alone, use `up --keep-finished`");
    let hash = |flags: &[&str]| {
        let plan = world.expect(0, &[&["plan"], flags].concat()).out;
        plan.lines().find(|line| line.starts_with("plan ")).unwrap().to_owned()
    };
    let flags: [&[&str]; 4] =
        [&[], &["--resume"], &["--keep-finished"], &["--resume", "--keep-finished"]];
    assert_eq!(BTreeSet::from(flags.map(hash)).len(), 4);

    world.expect(0, &["up", "--yes", "--keep-finished"]);
    fs::write(world.dir().join("app/plot.py"), "again").unwrap();
    world.expect(0, &["up", "--yes", "--keep-finished", "--resume"]);
    world.expect(0, &["up", "--yes"]);
    assert_eq!(read(&world, "starts"), "512\n1024\n1\n2\n");
    assert_eq!(read(&world, "results/gpu-3/model"), "1\n");
}

#[test]
fn making_up_a_forgotten_resume_repeats_no_finished_trial() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let script = "echo $LR $(cat $1/model) >>$2/starts; cat version >$1/model\n\
                  [ $LR = 1 ] || exec sleep 600";
    vast.write(&world, "", &(job(&world, script) + "at_once = 1\nmatrix.LR = [1, 2]"));
    world.drive();

    for (version, flags) in [("one", &[][..]), ("two", &["--keep-finished"])] {
        fs::write(world.dir().join("app/version"), version).unwrap();
        world.expect(0, &[&["up", "--yes", "--detach"], flags].concat());
        until_true("its save is home", || read(&world, "results/gpu-1/model") == version);
    }

    world.expect(0, &["up", "--yes", "--detach", "--resume"]);
    until_true("it starts again", || read(&world, "starts").lines().count() == 4);
    assert_eq!(read(&world, "starts"), "1\n2\n2\n2 one\n");
    world.expect(0, &["down", "--yes"]);
}

#[test]
fn trial_that_has_kept_its_machine_through_an_edit_resumes_after_a_preemption() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let script = "echo had $(ls $1) >>$2/starts; cat version >$1/model; exec sleep 600";
    let keys = job(&world, script) + "vast.interruptible = true\nat_once = 1\nmatrix.LR = [1]";
    vast.write(&world, "", &keys);
    let deploy = |world: &World, version| {
        fs::write(world.dir().join("app/version"), version).unwrap();
        world.expect(0, &["up", "--yes", "--detach"]);
        until_true("its save is home", || read(world, "results/gpu-0/model") == version);
    };
    world.drive();
    deploy(&world, "one");
    deploy(&world, "two");
    assert_eq!(vast.instances().len(), 1);

    vast.order(&json!({"act": [vast.live()[0]["id"], "outbid"]}));
    until_true("it starts again", || read(&world, "starts").lines().count() == 3);
    assert_eq!(read(&world, "starts"), "had\nhad\nhad model\n");
}
