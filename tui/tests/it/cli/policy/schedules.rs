//! Scheduled jobs on real processes.

use std::fs;

use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{World, until, until_true};

/// Declares the job `tick`, which runs `script` in the directory of the file.
fn declare(world: &World, keys: &str, script: &str) {
    world.write_raw(&format!(
        "run = 'it'\nuuid = '{}'\n[group.tick]\nkind = 'job'\n{keys}\n\
         boot.command = ['sh', '-c', '{script}']\n",
        world.uuid()
    ));
}

fn lines(world: &World) -> Vec<String> {
    let text = fs::read_to_string(world.dir().join("ran")).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

fn schedule(world: &World) -> Value {
    world.status()["schedules"][0].clone()
}

#[test]
fn manual_job_runs_only_on_request_and_reports_its_result() {
    let world = World::new("");
    declare(&world, "schedule = 'manual'", "echo one >> ran; echo first");
    let first = world.expect(0, &["up", "--yes"]);
    for part in [" 0 unchanged", "0 of 0 nodes ready; scheduled: tick"] {
        assert!(first.err.contains(part), "{part}: {first:?}");
    }
    assert_eq!((lines(&world).len(), world.leases().len()), (0, 0));
    world.expect(0, &["run", "tick", "--yes"]);
    assert_eq!((lines(&world), world.leases()), (vec!["one".to_owned()], vec![]));

    declare(&world, "schedule = 'manual'", "echo two >> ran; echo second; exit 3");
    let deployed = world.expect(0, &["up", "--yes"]);
    assert!(deployed.err.contains("It does not run now, but on request."), "{deployed:?}");
    let failed = world.expect(72, &["run", "tick", "--yes"]);
    assert!(failed.err.contains("run 2 failed") && failed.err.contains("status 3"), "{failed:?}");
    assert!(world.paste(failed.next()).out.contains("second"));
    assert!(world.expect(0, &["logs", "tick", "--previous"]).out.contains("first"));
    let shown = world.expect(0, &["status"]).out;
    assert!(shown.contains("run 2 failed") && shown.contains("run 1 succeeded"), "{shown}");
    assert!(shown.contains("scheduled job, last run failed"), "{shown}");
    let status = world.status();
    assert_eq!([&status["want"], &status["ready"], &status["groups"][0]["ready"]], [0, 0, 0]);

    for words in ["up", "down", "up"] {
        world.expect(0, &[words, "--yes"]);
    }
    assert_eq!(lines(&world), ["one", "two"]);
    assert!(world.expect(65, &["restart", "tick", "--yes"]).next().starts_with("levelhead run"));
}

#[test]
fn job_goes_back_when_the_update_of_its_release_fails() {
    let world = World::new("");
    let deploy = |code, version: u32| {
        let web = format!(
            "[group.web]\nboot.command = ['sh', '-c', 'test {version} = 1 && exec sleep 86400']\n\
             boot.settle = '300ms'\npolicy.update.observation = '1s'"
        );
        world.write_raw(&format!(
            "run = 'it'\nuuid = '{}'\n[group.tick]\nkind = 'job'\nschedule = 'manual'\n\
             boot.command = ['sh', '-c', 'echo {version} >> ran']\n{web}",
            world.uuid()
        ));
        world.expect(code, &["up", "--yes"]);
    };
    deploy(0, 1);
    deploy(72, 2);
    let shown = world.expect(0, &["status"]).out;
    let job = shown.lines().find(|line| line.starts_with("tick: still runs "));
    assert!(job.is_some_and(|line| line.contains("together with `web`")), "{shown}");
    assert!(shown.contains("has failed") && !shown.contains("rolling back"), "{shown}");
    world.expect(0, &["run", "tick", "--yes"]);
    assert_eq!(lines(&world), ["1"]);
    assert!(world.expect(65, &["rollback", "--yes"]).err.contains("rolled back already"));
    deploy(0, 1);
}

#[test]
fn job_without_nodes_is_not_reported_as_run() {
    let world = World::new("");
    declare(&world, "count = 0", "true");
    world.expect(0, &["up", "--yes"]);
    assert!(world.expect(65, &["run", "tick", "--yes"]).err.contains("count of 0"));
}

#[test]
fn run_outlasts_a_deploy_and_a_killed_driver_and_the_next_has_the_new_revision() {
    let mut world = World::new("");
    let each_second = "schedule = '* * * * * *'";
    declare(&world, each_second, "echo old >> ran; until test -e go; do sleep 0.05; done");
    world.drive();
    until_true("a firing is skipped", || schedule(&world)["runs"][0]["skipped"].as_u64() > Some(0));
    let (pids, view) = (world.pids(), world.until_state("converged"));
    assert_eq!(view["generation"], 1);
    assert!(world.expect(71, &["run", "tick", "--yes"]).err.contains("still in progress"));

    declare(&world, each_second, "echo new >> ran");
    world.expect(0, &["up", "--yes"]);
    world.end_driver(Signal::KILL);
    assert_eq!(world.pids(), pids);
    fs::write(world.dir().join("go"), "").unwrap();
    world.drive();
    until_true("the new revision has run twice", || lines(&world).len() >= 3);
    world.expect(0, &["stop", "tick", "--yes"]);
    assert_eq!(lines(&world)[..3], ["old", "new", "new"]);
    let events = world.events_of("schedule", "group/tick");
    assert!(events.iter().any(|it| it["text"].as_str().unwrap().starts_with("run 1 succeeded")));
    assert_eq!((&schedule(&world)["next_at"], world.leases()), (&Value::Null, vec![]));
}

#[test]
fn time_limit_and_replace_stop_the_workload() {
    let mut world = World::new("");
    declare(&world, "schedule = 'manual'\ntime_limit = '500ms'", "exec sleep 86400");
    world.expect(0, &["up", "--yes"]);
    assert!(world.expect(72, &["run", "tick", "--yes"]).err.contains("time_limit of 500ms"));
    assert!(world.alive().is_empty());

    declare(&world, "schedule = '* * * * * *'\noverlap = 'replace'", "exec sleep 86400");
    world.drive();
    let first = until("a run starts", || world.alive().remove("tick-0"));
    until_true("another takes its place", || {
        world.alive().remove("tick-0").is_some_and(|pids| pids.len() == 1 && pids != first)
    });
    assert_eq!(schedule(&world)["runs"][1]["outcome"], "replaced");
}
