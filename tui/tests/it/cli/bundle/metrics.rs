//! `metrics` prints the same names with and without a driver, in a form that promtool accepts.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    os::unix::fs::MetadataExt as _,
    process::Command,
};

use rustix::process::Signal;

use crate::{
    etcd::cluster::tool,
    support::world::{World, servers},
};

/// Writes the metrics to `name`, checks them with promtool, and returns the names of the families.
fn families(world: &World, name: &str) -> BTreeSet<String> {
    world.expect(0, &["metrics", "--output", name]);
    let path = world.dir().join(name);
    assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
    let mut promtool = Command::new(tool("promtool"));
    let checked = promtool.args(["check", "metrics"]).stdin(File::open(&path).unwrap()).output();
    let checked = checked.unwrap();
    assert!(checked.status.success(), "{checked:?}");

    let text = fs::read_to_string(path).unwrap();
    assert!(text.contains("levelhead_group_nodes_ready{group=\"web\"} 1\n"), "{text}");
    let types = text.lines().filter_map(|line| line.strip_prefix("# TYPE "));
    types.map(|line| line.split(' ').next().unwrap().to_owned()).collect()
}

#[test]
fn only_the_drivers_own_metrics_need_a_driver() {
    let mut world = World::new(&servers("web", 1));
    world.drive();
    world.until_state("converged");
    let live = families(&world, "live.prom");
    world.end_driver(Signal::TERM);
    let offline = families(&world, "offline.prom");
    let differing = live.symmetric_difference(&offline);
    let differing: Vec<_> = differing.map(|name| name.trim_start_matches("levelhead_")).collect();
    assert_eq!(differing, ["build_info", "fence", "observed", "start_time_seconds"]);
    assert!(world.expect(65, &["metrics", "-o", "live.prom"]).err.contains("already exists"));
}
