//! A job on three machines. `cargo xtask torch` runs these tests with `torchrun` for the stand-in.

use std::{fs, path::Path, process::Command, time::Duration};

use rustix::process::Signal;
use serde_json::{Value, json};

use super::support::{Vast, shows};
use crate::{
    ssh::support::Rig,
    support::world::{World, until_true},
};

const PROGRAMS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/vast/training");

fn torchrun() -> Option<String> {
    std::env::var("LEVELHEAD_TORCHRUN").ok()
}

/// The keys of the group, whose program waits halfway for the file `gate`.
fn job(world: &World) -> String {
    fs::create_dir_all(world.dir().join("app")).unwrap();
    let (program, file) =
        torchrun().map_or(("python3".to_owned(), "stand_in.py"), |it| (it, "train.py"));
    fs::copy(Path::new(PROGRAMS).join(file), world.dir().join("app/train.py")).unwrap();
    format!(
        "kind = 'job'\ncount = 3\ntogether = true\nboot.source = 'app'\nboot.setup = 'touch installed'\n\
         boot.command = '{program} train.py {{data}}/out {}/gate'\nboot.stop_grace = '2s'\n\
         outputs = {{ from = 'out', to = 'app/results', every = '1s' }}\n",
        world.dir().display()
    )
}

fn submit(world: &mut World) {
    world.drive();
    world.expect(0, &["up", "--yes", "--detach"]);
}

fn until_halfway(world: &World) {
    until_true("a checkpoint is here", || {
        world.dir().join("app/results/gpu-0/checkpoint").exists()
    });
}

fn open_gate(world: &World) {
    fs::write(world.dir().join("gate"), "").unwrap();
}

#[track_caller]
fn assert_trained(world: &World, began: u32) {
    let results = world.dir().join("app/results/gpu-0");
    let report: Value =
        serde_json::from_slice(&fs::read(results.join("report.json")).unwrap()).unwrap();
    assert_eq!(report, json!({"began": began, "steps": 40, "ranks": 3}));
    if let Some(torchrun) = torchrun() {
        let mut python = Command::new(Path::new(&torchrun).with_file_name("python3"));
        assert!(
            python.arg(format!("{PROGRAMS}/train.py")).arg(results).status().unwrap().success()
        );
    }
}

#[test]
fn job_survives_a_slow_boot_a_preemption_and_a_killed_driver() {
    let Some(vast) = Vast::start() else { return };
    // The cheaper cluster is left with two machines.
    let poor = json!({"0": {"duration": 600}, "1": {"inet_down": 5}, "2": {"inet_up_cost": 1}});
    vast.order(
        &json!({"own_networks": true, "boot": [0, 0, 4], "offer_fields": poor, "offers": 12}),
    );
    let mut world = vast.world();
    vast.write(&world, "", &format!("vast.interruptible = true\n{}", job(&world)));
    shows(
        &world,
        0,
        "offers gpu",
        "cluster 1: 2 machine(s), too few for 3\ncluster 2: 4 machine(s), fits 3",
    );
    submit(&mut world);
    until_halfway(&world);

    let is_first = |it: &Value| it["order"]["label"].as_str().unwrap().contains("/gpu-0/");
    let first = vast.live().into_iter().find(is_first).unwrap();
    // Its machine stays with the higher bid, so the new rank 0 has another address.
    let taken = (first["machine"].as_u64().unwrap() - 500).to_string();
    vast.order(
        &json!({"act": [first["id"], "outbid"], "offer_fields": {taken: {"rentable": false}}}),
    );
    until_true("it is replaced", || vast.instances().len() == 4);
    world.end_driver(Signal::KILL);
    open_gate(&world);
    shows(&world, 0, "up --yes", "its machine is released");
    assert_trained(&world, 20);
    assert_eq!((vast.instances().len(), vast.live().len()), (4, 0));

    // The results are in the source folder, and are no change of it.
    world.expect(0, &["up", "--yes"]);
    world.expect(0, &["down", "--yes"]);
    assert_eq!((vast.instances().len(), &vast.records()["overlays"]), (4, &json!([])));
}

#[test]
fn job_on_ssh_hosts_resumes_after_a_reboot() {
    let Some(mut rig) = Rig::start(3) else { return };
    let mut world = rig.world("");
    world.write(&format!("{}[group.gpu]\nprovider = 'own'\n{}", rig.provider("own"), job(&world)));
    submit(&mut world);
    until_halfway(&world);
    rig.reboot(2);
    let stops = |event: &Value| event.to_string().contains("together with gpu-1");
    until_true("the others are stopped", || world.events_of("job", "gpu-0").iter().any(stops));
    open_gate(&world);
    world.until_state("converged");
    assert_trained(&world, 20);
}

#[test]
fn driver_kills_leave_no_job_duplicated_billed_or_unfetched() {
    let Some(vast) = Vast::start() else { return };
    let mut kills: u64 =
        std::env::var("LEVELHEAD_DRIVER_KILLS").map_or(5, |it| it.parse().unwrap());
    vast.order(&json!({"own_networks": true}));
    while kills > 0 {
        let (mut world, before) = (vast.world(), vast.instances().len());
        vast.write(&world, "", &job(&world));
        open_gate(&world);
        submit(&mut world);
        world.end_driver(Signal::KILL);
        while kills > 0 && (vast.instances().len() == before || !vast.live().is_empty()) {
            world.drive();
            // This spreads the kills over the job. Nothing is expected to have happened by then.
            std::thread::sleep(Duration::from_millis(kills * 373 % 1_900));
            world.end_driver(Signal::KILL);
            kills -= 1;
        }
        world.expect(0, &["up", "--yes"]);
        assert_trained(&world, 0);
        assert_eq!((vast.instances().len() - before, vast.live().len()), (3, 0));
        assert_eq!(vast.records()["overlays"].as_array().unwrap().len(), 1);
        world.expect(0, &["down", "--yes"]);
    }
}
