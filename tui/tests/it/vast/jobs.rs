//! The results and the cost of jobs, with a driver and without one.

use std::fs;

use rustix::process::Signal;
use serde_json::json;

use super::support::{Vast, shows};
use crate::support::world::{World, until_true};

fn job(script: &str, more: &str) -> String {
    format!("kind = 'job'\nboot.command = ['sh', '-c', '{script}']\n{more}")
}

const WRITES: &str = "mkdir -p {data}/out; echo weights >{data}/out/model; echo trained";

fn read(world: &World, path: &str) -> String {
    fs::read_to_string(world.dir().join(path)).unwrap_or_default()
}

#[test]
fn job_without_outputs_brings_its_data_home_and_stops_paying() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    vast.write(&world, "", &job(WRITES, ""));
    shows(&world, 0, "plan", "{data}/ is fetched to results/gpu-N");
    shows(&world, 0, "up --yes", "its machine is released");
    assert_eq!(read(&world, "results/gpu-0/out/model"), "weights\n");
    assert!(vast.live().is_empty());
}

#[test]
fn finished_job_keeps_its_machine_and_says_so_until_its_outputs_are_safe() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    vast.write(&world, "", &job(WRITES, "outputs = 'typo'"));
    shows(&world, 0, "up --yes", "still rented at $0.304/h");
    shows(&world, 0, "status", "still rented");
    world.expect(0, &["cp", "gpu-0:{data}/out", "copy"]);
    assert_eq!(read(&world, "copy/model"), "weights\n");
    shows(&world, 0, "down --dry-run", "destroys the unfetched files of gpu-0");

    world.drive();
    vast.write(&world, "", &job("true", ""));
    until_true("the reload is refused", || {
        world.status()["file"].to_string().contains("it ends or repeats the job gpu")
    });
    vast.write(&world, "", &job(WRITES, "outputs = 'typo'"));
    shows(&world, 0, "up --yes", "correct `outputs.from`");
    assert_eq!(vast.live().len(), 1);
    vast.write(&world, "", &job(WRITES, "outputs = 'out'"));
    shows(&world, 0, "up --yes", "1 file in results/gpu-0");
    assert_eq!(
        (read(&world, "results/gpu-0/model").as_str(), vast.instances().len()),
        ("weights\n", 1)
    );
    assert!(vast.live().is_empty());
    shows(&world, 0, "logs gpu-0", "trained");
    shows(&world, 69, "exec gpu-0 -- true", "no machine any more");
}

#[test]
fn release_after_ends_the_rental_and_the_job_stays_completed() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    vast.order(&json!({"faults": {"create": ["spend_limit", "foreign_offer"]}}));
    vast.write(&world, "", &job("true", "release_after = '1s'\nttl = '1h'"));
    world.drive();
    until_true("it is released", || vast.instances().len() == 1 && vast.live().is_empty());
    world.end_driver(Signal::KILL);
    world.expect(0, &["up", "--yes"]);
    assert_eq!(vast.instances().len(), 1);
    assert!(!world.expect(0, &["status"]).out.contains("ttl is reached"));
}

#[test]
fn machine_stops_itself_after_its_job_and_the_next_driver_fetches() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let dir = world.dir().display().to_string();
    let script =
        format!("echo >>{dir}/runs; until test -e {dir}/gate; do sleep 0.1; done; {WRITES}");
    vast.write(
        &world,
        "stop_after = '15s'",
        &job(&script, "outputs = 'out'\nvast.interruptible = true\nttl = '50s'"),
    );
    world.drive();
    until_true("it runs", || world.status()["ready"] == 1);
    world.end_driver(Signal::KILL);
    fs::write(world.dir().join("gate"), "").unwrap();
    assert_eq!(vast.instances().len(), 1, "the first machine outlasts its setup");
    until_true("it has stopped", || vast.instances()[0]["state"] == "stopped");
    until_true("its ttl has passed", || {
        world.expect(0, &["status"]).out.contains("ttl was reached")
    });
    assert_eq!(vast.instances()[0]["state"], "stopped", "a read starts no machine");
    shows(&world, 0, "up --yes", "its machine is released");
    assert_eq!([read(&world, "results/gpu-0/model"), read(&world, "runs")], ["weights\n", "\n"]);
    assert_eq!((vast.instances().len(), vast.live().len()), (1, 0));
}

#[test]
fn machine_destroys_itself_at_its_share_of_the_total() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    vast.write(&world, "", "boot.command = 'sleep 600'");
    world.expect(0, &["up", "--yes"]);
    // At $0.304 an hour, this lasts 18 seconds more.
    let total = world.status()["cost"]["spent"].as_f64().unwrap() + 0.0015;
    vast.write(
        &world,
        "",
        &format!("boot.command = 'sleep 600'\n[budget]\nmax_total = {total:.6}"),
    );
    world.expect(0, &["up", "--yes"]);
    until_true("it is gone", || vast.live().is_empty());
    assert_eq!(vast.instances()[0]["ended_itself"], "destroy");
    world.run(&["up", "--yes"]);
    let spent = world.status()["cost"]["spent"].as_f64().unwrap();
    assert!(spent >= total * 0.99 && vast.instances().len() == 1, "{spent} of {total}");
}

#[test]
fn outputs_that_cannot_be_fetched_stop_the_machine_instead_of_destroying_it() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    let results = world.dir().join("results");
    let script = format!("{WRITES}; rm -r {0}; touch {0}", results.display());
    vast.write(&world, "", &job(&script, "outputs = 'out'"));
    shows(&world, 72, "up --yes", "its machine is stopped");
    shows(&world, 72, "down --yes", "Not a directory");
    assert_eq!(vast.instances()[0]["state"], "stopped");
    fs::remove_file(results).unwrap();
    world.expect(0, &["down", "--yes"]);
    assert_eq!((read(&world, "results/gpu-0/model").as_str(), vast.live().len()), ("weights\n", 0));
}

#[test]
fn mistake_in_a_setup_or_a_hook_costs_one_machine_which_stays_for_a_look() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    fs::create_dir(world.dir().join("app")).unwrap();
    fs::write(world.dir().join("app/install"), "echo no such package; exit 1").unwrap();
    for (rented, key) in (1..).zip(["boot.setup", "policy.hooks.pre_start.command"]) {
        vast.write(&world, "", &job("true", &format!("boot.source = 'app'\n{key} = 'sh install'")));
        shows(&world, 72, "up --yes", "no such package");
        shows(&world, 1, "exec gpu-0 -- sh install", "no such package");
        assert_eq!((vast.instances().len(), vast.live().len()), (rented, 1));
        world.expect(0, &["down", "--yes"]);
    }
}

#[test]
fn mistake_costs_one_machine_also_after_an_earlier_job_has_crashed() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    fs::create_dir(world.dir().join("app")).unwrap();
    fs::write(world.dir().join("app/install"), "echo no such package; exit 1").unwrap();
    vast.write(&world, "", &job("exit 3", "policy.restart.attempts = 2"));
    shows(&world, 72, "up --yes", "2 failures in a row");
    let rented = vast.instances().len();
    vast.write(&world, "", &job("true", "boot.source = 'app'\nboot.setup = 'sh install'"));
    shows(&world, 72, "up --yes", "no such package");
    assert_eq!((vast.instances().len(), vast.live().len()), (rented + 1, 1));
}

#[test]
fn group_that_fails_for_good_brings_its_logs_and_outputs_and_rents_nothing() {
    let Some(vast) = Vast::start() else { return };
    let world = vast.world();
    // The ranks take turns to fail, so that neither uses up the attempts by itself.
    let script = format!(
        "echo >>{{data}}/out/starts; n=$(wc -l <{{data}}/out/starts); echo start $n; cd {}; touch $n-$LEVELHEAD_RANK; \
         until test -e $n-0 -a -e $n-1; do sleep 0.1; done; test $((n % 2)) = $LEVELHEAD_RANK && exit 3; exec sleep 600",
        world.dir().display()
    );
    vast.write(
        &world,
        "",
        &job(&script, "count = 2\ntogether = true\noutputs = 'out'\npolicy.restart.attempts = 3"),
    );
    shows(&world, 72, "up --yes", "3 failures in a row");
    assert_eq!((vast.instances().len(), vast.live().len()), (2, 0));
    for slot in ["gpu-0", "gpu-1"] {
        assert_eq!(read(&world, &format!("results/{slot}/starts")), "\n\n\n");
        shows(&world, 0, &format!("logs {slot}"), "start 3");
        shows(&world, 0, "status", &format!("1 file in results/{slot}"));
    }
}

#[test]
fn disk_is_kept_without_credit_and_the_node_returns_with_it() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    vast.write(&world, "lost_after = '1s'", "boot.command = 'sleep 600'");
    world.drive();
    world.until_state("converged");
    vast.order(&json!({"act": [9000, "stopped"], "can_start": false}));
    until_true("a start was tried", || vast.records()["calls"]["manage"].is_number());
    shows(&world, 0, "status", "keeps its disk at $0.004/h");
    assert_eq!(world.status()["ready"], 0);
    vast.order(&json!({"act": [9000, "resumed"]}));
    until_true("it runs again", || {
        world.run(&["exec", "gpu-0", "--", "pgrep", "-fx", "sleep 600"]).code == 0
    });
    assert_eq!(vast.instances().len(), 1);
}

#[test]
fn peers_are_not_billed_while_a_stopped_machine_cannot_start() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let gate = world.dir().join("gate");
    let script = format!("{WRITES}; until test -e {}; do sleep 0.1; done; exit 1", gate.display());
    vast.write(
        &world,
        "boot_timeout = '20s'",
        &job(&script, "count = 2\ntogether = true\noutputs = 'out'\npolicy.restart.attempts = 5"),
    );
    world.drive();
    until_true("both run", || world.status()["ready"] == 2);
    vast.order(&json!({"act": [9000, "stopped"], "can_start": false}));
    until_true("a start has failed", || world.run(&["status"]).out.contains("does not start"));
    fs::write(gate, "").unwrap();
    until_true("the other is released", || vast.instances()[1]["state"] == "destroyed");
    assert_eq!((vast.instances().len(), &vast.instances()[0]["state"]), (2, &json!("stopped")));

    world.end_driver(Signal::KILL);
    vast.order(&json!({"can_start": true}));
    world.expect(0, &["cp", "gpu:{data}/out/model", "."]);
    assert_eq!(read(&world, "model"), "weights\n");
}
