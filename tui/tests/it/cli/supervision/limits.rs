//! Memory and CPU limits of processes.

use std::fs;

use crate::{
    skip,
    support::world::{World, until, until_true},
};

/// False if this user cannot set limits, in which case the file must be refused with the reason.
fn has_limits(world: &World) -> bool {
    let validated = world.run(&["validate"]);
    if validated.code != 0 {
        assert!(validated.err.contains("its limits cannot be enforced: "), "{validated:?}");
        skip::because("needs delegated cgroups");
    }
    validated.code == 0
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
