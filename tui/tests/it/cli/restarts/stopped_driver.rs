//! A driver that is stopped with SIGSTOP for longer than its deadlines.

use std::{fs, time::Duration};

use rustix::process::{Pid, Signal, kill_process};

use crate::support::world::{World, node, until_true};

#[test]
fn stopped_driver_does_not_roll_back_a_healthy_update() {
    let mut world = World::new("");
    let started = world.dir().join("started");
    let body = |version: u32| {
        format!(
            "[group.web]\ncount = 1\nboot.command = [\"sleep\", \"60{version}\"]\nboot.settle = \"50ms\"\n\
             [group.web.policy]\ntimeouts.bootstrap = \"5s\"\nupdate.progress_deadline = \"5s\"\n\
             probes.startup = {{ exec = [\"test\", \"-e\", \"{}{version}\"], interval = \"200ms\", failures = 100 }}\n",
            started.display()
        )
    };
    fs::write(world.dir().join("started1"), "").unwrap();
    world.write(&body(1));
    world.expect(0, &["up", "--yes", "FILE"]);
    let driver = Pid::from_raw(world.drive().try_into().unwrap()).unwrap();
    world.write(&body(2));
    world.expect(0, &["up", "--yes", "--detach", "FILE"]);
    until_true("the new revision starts", || {
        let view = world.status();
        node(&view, "web-0")["attempt"] == 2 && node(&view, "web-0")["stage"] == "bootstrap-running"
    });
    kill_process(driver, Signal::STOP).unwrap();
    std::thread::sleep(Duration::from_millis(5_500));
    fs::write(world.dir().join("started2"), "").unwrap();
    kill_process(driver, Signal::CONT).unwrap();
    let view = world.until_state("converged");
    assert_eq!(node(&view, "web-0")["attempt"], 2, "{view}");
}
