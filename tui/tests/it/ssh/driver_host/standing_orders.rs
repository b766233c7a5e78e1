//! Hosts restart their services and their gateway, and stop overdue jobs, while no driver runs.

use std::fs;

use rustix::process::{Pid, Signal, kill_process};

use super::support::{Checkout, lines};
use crate::{
    ssh::support::Rig,
    support::world::{World, kill, node, until, until_true},
};

const SECRET: &str = "kept-in-memory-only";
const SITE: &str = r#"
[ingress]
http = 8080
https = 8443
[service.web]
domains = ["shop.test"]
tls = false
[group.web]
provider = "own"
boot.command = ["sh", "-c", "echo $KEY $OWN >>~/web; exec {levelhead} node --port {port}"]
boot.ports = ["http"]
boot.env.OWN = "{service:web}"
boot.secret_env.KEY = "file:key"
boot.settle = "50ms"
[group.idle]
provider = "own"
boot.command = ["sh", "-c", "echo started >>~/idle; exec sleep 600"]
boot.settle = "50ms"
"#;

/// The process with this name on host 1.
fn daemon(rig: &Rig, name: &str) -> Option<i32> {
    let pids = fs::read_dir("/proc").unwrap().flatten();
    pids.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).find(|pid| {
        let comm = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
        comm.trim() == name && rig.host_of(*pid) == Some(1)
    })
}

#[test]
fn a_silent_driver_leaves_services_and_the_gateway_to_the_host_but_no_stopped_node() {
    let Some(rig) = Rig::start(1) else { return };
    let ada = Checkout::new(&rig, "ada");
    ada.write("key", SECRET);
    ada.declare(&rig, Some(1), SITE);
    ada.expect(0, "levelhead up -d --yes && levelhead stop idle --yes");
    let first = ada.nodes();

    // Like a server without power, a frozen driver closes no connection.
    let driver = ada.driver_pid().unwrap();
    kill_process(Pid::from_raw(driver).unwrap(), Signal::STOP).unwrap();
    kill(first["web-0"][0]);
    kill(daemon(&rig, "levelhead-gate").unwrap());
    let get = "curl -s -m 2 -H 'Host: shop.test' http://127.0.0.1:8080/ || true";
    until_true("the site is back", || rig.on_host(1, get).contains("web-0"));
    let starts = lines(&rig, 1, "web");
    assert!(starts[0].starts_with(&format!("{SECRET} 127.0.0.1:")), "{starts:?}");
    assert_eq!(starts, [starts[0].as_str(); 2]);
    assert_eq!(lines(&rig, 1, "idle"), ["started"]);
    let runs = rig.home(1).join(".levelhead/runs");
    ada.expect(1, &format!("grep -r {SECRET} {}", runs.display()));

    let restarted = ada.nodes()["web-0"].clone();
    kill(driver);
    ada.expect(0, "levelhead driver -d");
    until_true("the restart is folded", || {
        ada.expect(0, "levelhead events").out.contains("its host restarted it once")
    });
    assert_eq!(ada.nodes()["web-0"], restarted);
    assert_eq!(node(&ada.json("levelhead status"), "web-0")["attempt"], 1);

    kill(restarted[0]);
    until("the driver repairs the next crash", || lines(&rig, 1, "web").get(2).cloned());
    ada.expect(0, "levelhead down --yes");
    until_true("the keeper exits", || daemon(&rig, "levelhead-keep").is_none());
}

#[cfg(feature = "docker")]
#[test]
fn a_host_restarts_a_container_and_the_next_driver_keeps_it() {
    use crate::docker::builds::{Builds, write_project};
    let Some(rig) = Rig::start(1) else { return };
    let (world, mut ada) = (rig.world(""), Checkout::new(&rig, "ada"));
    let Some(_builds) = Builds::of(&world) else { return };
    world.uuid().clone_into(&mut ada.uuid);
    let engine = crate::ssh::containers::start_engine(&rig, "");
    let docker = format!("{} -H {engine}", ada.expect(0, "command -v docker").out.trim());
    rig.set_program("docker", &format!("exec {docker} \"$@\""));
    let group = "[group.web]\nprovider = 'own'\nshape.build = 'app'\nboot.settle = '50ms'\n\
                 boot.stop_grace = '100ms'\n";
    ada.declare(&rig, Some(1), &format!("docker.host = '{engine}'\n{group}"));
    write_project(&world, "1");
    ada.expect(0, &format!("cp -a {}/app . && levelhead up -d --yes", world.dir().display()));
    let running = || ada.expect(0, &format!("{docker} ps -q")).out;
    let container = running();

    kill(ada.driver_pid().unwrap());
    ada.expect(0, &format!("{docker} kill {container}"));
    until_true("the container runs again", || running() == container);
    ada.expect(0, "levelhead driver -d");
    until_true("the restart is folded", || {
        ada.expect(0, "levelhead events").out.contains("its host restarted it once")
    });
    assert_eq!(running(), container);
    ada.expect(0, "levelhead down --yes");
    assert_eq!(running(), "");
}

/// Two jobs that never end by themselves, and exit with 0 when they are stopped.
fn declare_jobs(world: &World, rig: &Rig, limit_of_freed: &str) {
    let mut file = rig.provider("own");
    for (name, limit) in [("late", "time_limit = '25s'"), ("freed", limit_of_freed)] {
        let job = format!(
            "[group.{name}]\nprovider = 'own'\nkind = 'job'\ncount = 1\npolicy.restart.attempts = 1\n{limit}\n\
             boot.command = ['sh', '-c', \"trap 'exit 0' TERM; while :; do sleep 0.2; done\"]\n"
        );
        file += &job;
    }
    world.write(&file);
}

#[test]
fn a_host_stops_a_job_at_its_last_time_limit_without_any_driver() {
    let Some(rig) = Rig::start(1) else { return };
    let mut world = rig.world("");
    declare_jobs(&world, &rig, "time_limit = '20s'");
    world.drive();
    until_true("both run", || world.alive().len() == 2);
    let first = until("the host has the limits", || daemon(&rig, "levelhead-keep"));
    world.stop_drivers();
    declare_jobs(&world, &rig, "");
    world.drive();
    world.expect(0, &["up", "--yes", "--detach"]);
    until_true("the host has the new ones", || daemon(&rig, "levelhead-keep") != Some(first));
    world.stop_drivers();

    until_true("the late job is stopped", || !world.alive().contains_key("late-0"));
    assert!(world.alive().contains_key("freed-0"));
    world.drive();
    until_true("its exit with 0 is a failure", || node(&world.status(), "late-0")["failures"] == 1);
    world.expect(0, &["down", "--yes"]);
}
