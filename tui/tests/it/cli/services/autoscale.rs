//! `autoscale` on real processes.

use std::fs;

use rustix::process::Signal;

use super::support::{DOWN, GET, UP, address_of, connect, exchange, write_v2};
use crate::support::world::{World, code, ended, until_true};

fn until_nodes(world: &World, count: usize) {
    until_true(&format!("{count} nodes run"), || world.alive().len() == count);
}

fn until_explained(world: &World, group: &str, words: &str) {
    until_true(words, || world.run(&["explain", group]).out.contains(words));
}

#[test]
fn connections_wake_a_group_grow_it_and_let_it_return_to_zero() {
    let world = World::new("");
    write_v2(
        &world,
        "[group.web]\nautoscale = { min = 0, max = 2, connections = 2, down_after = '1s' }\n\
         boot.command = '{levelhead} node --port {port}'\nboot.settle = '50ms'\n[service.web]\n",
    );
    world.expect(0, &["up", "-d", "--yes"]);
    until_explained(&world, "web", "the count stays 0 for a load of 0");
    let address = address_of(&world, "web");
    exchange(&mut connect(address).unwrap(), GET).unwrap();
    let open: Vec<_> = (0..5).map(|_| connect(address).unwrap()).collect();
    until_nodes(&world, 2);
    drop(open);
    until_nodes(&world, 0);
    until_explained(&world, "web", "-> 0 for a peak load of 0 at 2 per node");
    assert!(world.expect(0, DOWN).err.contains("stopped the background driver"));
}

#[test]
fn the_count_of_a_command_outlasts_up_a_reload_a_new_driver_and_missing_readings() {
    let mut world = World::new("");
    let worker = "[group.worker]\nboot.command = 'sleep 600'\nboot.settle = '50ms'\n\
        autoscale = { max = 4, command = 'cat queue', target = 10, down_after = '500ms' }\n\
        [group.gate]\nkind = 'job'\nboot.command = 'cat fifo'\n";
    write_v2(&world, worker);
    let (queue, fifo) = (world.dir().join("queue"), world.dir().join("fifo"));
    assert!(world.program("mkfifo").arg(&fifo).status().unwrap().success());
    fs::write(&queue, "25\n").unwrap();
    // The job keeps `up` waiting until the group has grown.
    let mut up = world.spawn("up", UP);
    until_nodes(&world, 4);
    fs::write(fifo, "").unwrap();
    assert_eq!(code(ended(&mut up)), 0);

    let before = world.pids();
    fs::remove_file(&queue).unwrap();
    world.drive();
    until_explained(&world, "worker", "the reading is missing: the command failed");
    write_v2(&world, &worker.replace("max = 4", "max = 5"));
    until_explained(&world, "worker", "1 to 5 nodes");
    assert!(!world.expect(0, UP).err.contains("live edits"));
    assert_eq!(world.status()["file"]["differs"], serde_json::json!([]));
    assert!(!world.expect(0, &["export"]).out.contains("count"));
    assert!(world.run(&["scale", "worker=9", "--yes"]).err.contains("at 1 to 5 nodes"));
    assert_eq!(world.pids(), before);

    fs::write(&queue, "0\n").unwrap();
    until_nodes(&world, 1);
    world.end_driver(Signal::KILL);
    until_explained(&world, "worker", "count 1 -> 3 for a load of 25 at 10 per node");
    world.expect(0, DOWN);
    assert!(world.alive().is_empty());
}

#[test]
fn up_after_down_is_a_change_even_without_nodes() {
    let world = World::new("");
    let autoscale = "autoscale = { min = 0, max = 2, command = 'echo 0', target = 1 }";
    write_v2(&world, &format!("[group.idle]\nboot.command = 'sleep 600'\n{autoscale}"));
    world.expect(0, UP);
    world.expect(0, DOWN);
    until_explained(&world, "idle", "off while");
    assert!(world.expect(0, UP).err.contains("scales it between 0 and 2 nodes"));
}

#[test]
fn a_decision_neither_voids_the_plan_of_another_group_nor_is_undone_by_it() {
    let world = World::new("");
    let file = "[group.worker]\nboot.command = 'sleep 600'\nboot.settle = '50ms'\n\
        autoscale = { max = 4, command = 'cat queue', target = 10 }\n\
        [group.web]\nboot.command = 'sleep 601'\nboot.settle = '50ms'\n";
    write_v2(&world, file);
    let queue = world.dir().join("queue");
    fs::write(&queue, "5\n").unwrap();
    world.expect(0, &["up", "-d", "--yes"]);

    let plan = world.json(&["scale", "web=2", "--dry-run"]);
    fs::write(&queue, "25\n").unwrap();
    until_nodes(&world, 4);
    world.expect(0, &["scale", "web=2", "--confirm", plan["hash"].as_str().unwrap()]);
    until_nodes(&world, 5);
    assert_eq!(world.json(&["scale", "web=2", "--dry-run"])["groups"][1]["from"], 3);
    world.expect(0, DOWN);
}
