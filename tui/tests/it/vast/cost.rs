//! Budgets and expiry, judged by the instances that the mock bills for.

use std::{
    io::{Read as _, Write as _},
    os::unix::net::UnixStream,
};

use serde_json::json;

use super::support::{SLEEPS, Vast, shows};
use crate::support::world::{World, until_true};

fn gauge(world: &World, name: &str) -> f64 {
    let mut socket = UnixStream::connect(world.state().join("control.sock")).unwrap();
    socket.write_all(b"GET /metrics HTTP/1.0\r\nhost: x\r\n\r\n").unwrap();
    let mut text = String::new();
    socket.read_to_string(&mut text).unwrap();
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.unwrap().parse().unwrap()
}

#[test]
fn hourly_limit_counts_surge_and_unresolved_creates() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    let write = |world: &World, limit: &str, more: &str| {
        let surge = "policy.update = { max_surge = 1, max_unavailable = 0 }";
        let group = format!("{SLEEPS}\n{surge}\n{more}\n[budget]\nmax_per_hour = {limit}");
        vast.write(world, "", &group);
    };
    write(&world, "1.2", "");
    shows(&world, 0, "up --yes", "up to $1.00/h (limit $1.20)");
    shows(&world, 0, "status", "cost: $0.304/h");
    write(&world, "1.2", "boot.env.A = \"1\"");
    shows(&world, 71, "up --yes", "while old and new nodes overlap");
    assert_eq!(vast.instances().len(), 1);

    // The response to the create is lost, and no listing can resolve it.
    write(&world, "2", "");
    world.drive();
    until_true("the limit is raised", || world.status()["cost"]["max_per_hour"] == 2.0);
    let outage = json!({"create": ["lost"], "list": vec!["503"; 10_000]});
    vast.order(&json!({"faults_after_create": outage}));
    let mut scale = world.spawn("scale", &["scale", "gpu=2", "--yes"]);
    until_true("it is rented", || vast.live().len() == 2);
    assert_eq!(world.status()["cost"]["per_hour"], 1.304);
    assert!((gauge(&world, "levelhead_cost_dollars_per_hour") - 1.304).abs() < 1e-9);
    shows(&world, 71, "scale gpu=3 --yes", "up to $2.304/h");
    vast.order(&json!({"faults": {}}));
    scale.kill().unwrap();
    scale.wait().unwrap();
    until_true("its price is known", || world.status()["cost"]["per_hour"] == 0.609);
    assert!(gauge(&world, "levelhead_cost_spent_dollars") > 0.0);
    assert_eq!(vast.instances().len(), 2);
}

#[test]
fn ttl_and_max_total_give_machines_back_until_they_are_cleared() {
    let Some(vast) = Vast::start() else { return };
    let mut world = vast.world();
    vast.write(&world, "", SLEEPS);
    shows(&world, 0, "up --yes", "converged");
    vast.write(&world, "", &format!("{SLEEPS}\nttl = \"1s\""));
    world.drive();
    until_true("the ttl has ended", || vast.live().is_empty());
    world.stop_drivers();
    vast.write(&world, "", SLEEPS);
    shows(&world, 72, "up --yes", "its ttl ran out");
    assert_eq!(vast.instances().len(), 1);

    shows(&world, 0, "budget clear --yes", "converged: 1 of 1");
    vast.write(&world, "", &format!("{SLEEPS}\n[budget]\nmax_total = 0.0001"));
    world.drive();
    until_true("the total is spent", || vast.live().is_empty());
    shows(&world, 0, "status", "expired by max_total");
    shows(&world, 71, "budget clear --yes", "budget.max_total is $0.0001");
    assert_eq!(vast.instances().len(), 2);
}
