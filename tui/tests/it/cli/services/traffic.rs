//! No request fails while the nodes behind a service change, or while its driver is dead.

use std::net::TcpStream;

use rustix::process::Signal;

use super::support::{
    DOWN, GET, Load, POST, UP, address_of, connect, exchange, proxy_pid, python_world, write_v2,
};
use crate::support::world::{kill, until_true};

fn web(version: &str, count: u32) -> String {
    format!(
        r#"[group.web]
count = {count}
boot = {{ command = "python3 server.py {{port}}", settle = "10ms", env.VERSION = "{version}" }}
policy.probes.readiness = {{ http = "/", interval = "1s", failures = 100 }}
policy.update.progress_deadline = "{}"
[service.web]
drain = "10m"
"#,
        if version == "bad" { "2s" } else { "5m" }
    )
}

#[test]
fn no_request_fails_during_updates_restarts_or_a_driver_crash() {
    let Some(mut world) = python_world(&web("1", 2)) else { return };
    world.expect(0, UP);
    let address = address_of(&world, "web");
    let load = Load::start(address, &[(POST, true), (POST, true), (POST, false), (GET, false)]);
    load.expect("the start", &["1 web-0", "1 web-1"]);

    write_v2(&world, &web("2", 2));
    world.expect(0, UP);
    load.expect("an update", &["2 web-0", "2 web-1"]);
    write_v2(&world, &web("2", 1));
    world.expect(0, UP);
    load.expect("a scale-down", &["2 web-0"]);
    world.expect(0, &["restart", "web", "--file", "FILE", "--yes"]);
    load.expect("a restart of the only node", &["2 web-0"]);
    write_v2(&world, &web("bad", 1));
    world.expect(72, UP);
    load.expect("a rollback", &["2 web-0"]);

    write_v2(&world, &web("3", 1));
    let (proxy, before) = (proxy_pid(&world, "web"), world.alive());
    world.drive();
    until_true("the candidate runs", || world.alive() != before);
    world.end_driver(Signal::KILL);
    world.expect(0, UP);
    load.expect("a driver crash in an update", &["3 web-0"]);
    assert_eq!(proxy_pid(&world, "web"), proxy, "the next driver adopts the proxy");
    drop(load);

    world.drive();
    kill(proxy.unwrap());
    until_true("a new proxy serves the same address", || {
        let answer = connect(address).and_then(|mut stream| exchange(&mut stream, GET));
        proxy_pid(&world, "web") != proxy && answer.is_ok()
    });
    world.expect(0, DOWN);
    assert!(TcpStream::connect(address).is_err());
}
