//! A port moves between a node and a service in one change.

use super::support::{DOWN, GET, UP, connect, exchange, python_world, write_v2};
use crate::support::world::{free_port, until};

fn web(version: u32, more: &str) -> String {
    format!(
        "[group.web]\nboot.command = 'python3 server.py {{port}}'\nboot.env.VERSION = '{version}'\n\
         policy.probes.readiness = {{ http = '/', interval = '1s' }}\n{more}\n"
    )
}

#[test]
fn a_port_moves_from_a_node_to_a_service_to_another_and_back() {
    let port = free_port();
    let fixed = format!("boot.ports = {{ http = {port} }}");
    // The new node needs the address of the service while the old one still has the port.
    let served = format!("boot.env.OWN = '{{service:web}}'\n[service.web]\nlisten = {port}");
    let renamed = format!("[service.site]\ngroup = 'web'\nlisten = {port}");
    let Some(world) = python_world("") else { return };
    for (version, keys) in (1..).zip([&fixed, &served, &renamed, &fixed]) {
        write_v2(&world, &web(version, keys));
        world.expect(0, UP);
        let get = || exchange(&mut connect(([127, 0, 0, 1], port).into()).ok()?, GET).ok();
        assert_eq!(until("the port answers", get), format!("{version} web-0"));
    }
    assert_eq!(world.events_of("failure", "web-0"), [serde_json::Value::Null; 0]);
    world.expect(0, DOWN);
}
