//! Memory and CPU limits of processes.

use std::fs;

use crate::{
    skip,
    support::world::{World, until, until_true},
};

/// False if this user cannot set limits, in which case the plan must be refused with the reason.
fn has_limits(world: &World) -> bool {
    let planned = world.run(&["up", "--dry-run"]);
    if planned.code == 65 {
        assert!(planned.err.contains("its limits cannot be enforced: "), "{planned:?}");
        skip::because("needs delegated cgroups");
    }
    planned.code != 65
}

#[test]
fn a_node_that_exceeds_its_memory_is_killed_and_the_error_says_why() {
    let job = |mib: u32| {
        format!(
            "[group.eat]\ncount = 1\nkind = 'job'\nshape.memory = '64M'\npolicy.restart.attempts = 1\n\
             boot.command = 'dd if=/dev/zero of=/dev/null count=1 bs={mib}M'\n"
        )
    };
    let world = World::new(&job(16));
    if !has_limits(&world) {
        return;
    }
    world.expect(0, &["up", "--yes"]);
    world.expect(0, &["down", "--yes"]);
    world.write(&job(256));
    let up = world.expect(72, &["up", "--yes"]);
    assert!(up.err.contains("it ran out of memory"), "{up:?}");
}

#[test]
fn a_busy_node_is_throttled_and_its_cgroup_goes_with_it() {
    let world = World::new(
        "[group.spin]\ncount = 1\nshape.cpus = 0.05\nboot.command = ['sh', '-c', 'while :; do :; done']\n",
    );
    if !has_limits(&world) {
        return;
    }
    world.expect(0, &["up", "--yes"]);
    let cgroups = fs::read_to_string(format!("/proc/{}/cgroup", world.pids()["spin-0"])).unwrap();
    let paths = cgroups.lines().filter_map(|line| line.rsplit(':').next());
    let mut dirs =
        paths.flat_map(|path| ["", "/cpu"].map(|v1| format!("/sys/fs/cgroup{v1}{path}")));
    let is_limited = |dir: &String| {
        ["cpu.max", "cpu.cfs_quota_us"].iter().any(|file| {
            fs::read_to_string(format!("{dir}/{file}")).is_ok_and(|text| text.starts_with("5000"))
        })
    };
    let dir = dirs.find(is_limited).expect("the node is in a cgroup with its quota");
    until("the node is throttled", || {
        let stats = fs::read_to_string(format!("{dir}/cpu.stat")).unwrap();
        stats.lines().find_map(|line| {
            line.strip_prefix("nr_throttled ")?.parse::<u64>().ok().filter(|n| *n > 0)
        })
    });
    world.expect(0, &["down", "--yes"]);
    until_true("the cgroup is removed", || !fs::exists(&dir).unwrap());
}

#[test]
fn the_driver_judges_limits_and_not_the_command() {
    let body = |count: u32| {
        format!(
            "[group.small]\ncount = {count}\nshape.memory = '64M'\nboot.command = 'sleep 600'\n"
        )
    };
    let mut world = World::new(&body(1));
    if !has_limits(&world) {
        return;
    }
    let hide_cgroups = "umount -Rl /sys/fs/cgroup && exec \"$@\"";
    let confined = ["unshare", "--mount", "sh", "-c", hide_cgroups, "sh"].map(str::to_owned);
    world.run_under(confined.to_vec());
    if !world.program("true").output().is_ok_and(|output| output.status.success()) {
        world.run_under(Vec::new());
        return skip::because("needs the privilege to create namespaces");
    }
    world.expect(0, &["validate"]);
    let refused = world.expect(65, &["up", "--yes"]);
    assert!(refused.err.contains("its limits cannot be enforced: "), "{refused:?}");

    world.run_under(Vec::new());
    world.expect(0, &["up", "-d", "--yes"]);
    world.run_under(confined.to_vec());
    world.expect(0, &["scale", "small=2", "--yes"]);
    world.write(&body(3));
    world.expect(0, &["up", "--yes"]);
    world.run_under(Vec::new());
    assert_eq!(world.pids().len(), 3);
}
