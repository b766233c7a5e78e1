//! Clients that leave or stay silent do not use up the descriptors of a proxy.

use std::io::Write as _;

use super::support::{DOWN, GET, UP, address_of, connect, exchange, python_world};
use crate::support::world::until_true;

const WEB: &str = "[group.web]\nboot.command = 'python3 server.py {port}'\nboot.env.VERSION = '1'\n\
    policy.probes.readiness = { http = '/', interval = '30s', timeout = '30s' }\n[service.web]\ndrain = '100ms'\n";
/// More than fit in the limit of 128 open files.
const CLIENTS: usize = 60;

#[test]
fn a_full_proxy_closes_abandoned_connections_and_says_so() {
    let Some(mut world) = python_world(WEB) else { return };
    world.run_under(["sh", "-c", "ulimit -n 128; exec \"$@\"", "sh"].map(str::to_owned).into());
    world.expect(0, UP);
    let address = address_of(&world, "web");
    assert!(world.status()["resources"][0]["warning"].is_null());
    for _ in 0..CLIENTS {
        let mut left = connect(address).unwrap();
        left.get_mut().write_all(GET.replacen('/', "/hang", 1).as_bytes()).unwrap();
    }
    assert_eq!(exchange(&mut connect(address).unwrap(), GET).unwrap(), "1 web-0");

    let silent: Vec<_> = (0..CLIENTS).map(|_| connect(address).unwrap()).collect();
    assert_eq!(exchange(&mut connect(address).unwrap(), GET).unwrap(), "1 web-0");
    until_true("status has a warning", || {
        let done = world.expect(0, &["status", "FILE"]);
        (done.out + &done.err).contains("service.web ran out of file descriptors at 40 connections")
    });
    drop(silent);
    world.expect(0, DOWN);
}
