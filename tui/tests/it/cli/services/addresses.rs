//! The address of a service, and the placeholders that give addresses to nodes.

use std::{
    fs,
    net::{TcpListener, TcpStream},
};

use super::support::{DOWN, GET, UP, address_of, connect, exchange, write_v2};
use crate::support::world::{World, node, servers, until, until_true};

const PEERS: &str = r#"
[group.peer]
count = 20
boot.command = ["sh", "-c", "echo {port} $URL {nodes:peer} {nodes:web.http} {{nodes:web}} > {slot}; exec sleep 600"]
boot.env.URL = "http://{service:web}/"
boot.settle = "1ms"
[group.user]
boot = { command = "sleep 600", settle = "1ms" }
policy.hooks.post_start.command = ["sh", "-c", "echo {service:web.host} {service:web.port} > hook"]
policy.probes.readiness = { exec = ["test", "{service:web.port}", "-gt", "0"] }
"#;

#[test]
fn nodes_are_given_the_addresses_of_services_and_of_their_peers() {
    let world = World::new("");
    write_v2(&world, &format!("{}[service.web]\n{PEERS}", servers("web", 1)));
    world.expect(0, UP);
    let address = address_of(&world, "web");
    let read = |name: &str| {
        until(name, || {
            fs::read_to_string(world.dir().join(name)).ok().filter(|it| it.ends_with('\n'))
        })
    };
    assert_eq!(read("hook"), format!("127.0.0.1 {}\n", address.port()));
    let lines: Vec<_> = (0..20).map(|index| read(&format!("peer-{index}"))).collect();
    let ports: Vec<_> = lines.iter().map(|line| line.split(' ').next().unwrap()).collect();
    let peers = format!("127.0.0.1:{}", ports.join(",127.0.0.1:"));
    let status = world.status();
    let web = node(&status, "web-0")["endpoint"].as_str().unwrap().trim_start_matches("http=");
    for (line, port) in lines.iter().zip(ports) {
        assert_eq!(*line, format!("{port} http://{address}/ {peers} {web} {{nodes:web}}\n"));
    }
}

#[test]
fn a_service_keeps_its_port_and_moves_without_touching_its_nodes() {
    let file = |listen: &str| format!("{}[service.web]\n{listen}\n", servers("web", 1));
    let world = World::new(&file(""));
    assert!(world.expect(65, &["port", "web", "--file", "FILE"]).err.contains("is not running"));
    world.expect(0, UP);
    let picked = address_of(&world, "web");
    assert_eq!(world.json(&["port", "web", "--file", "FILE"])["port"], picked.port());
    world.expect(0, DOWN);
    world.expect(0, UP);
    assert_eq!(address_of(&world, "web"), picked);

    let (pids, taken) = (world.pids(), TcpListener::bind("127.0.0.1:0").unwrap());
    let fixed = taken.local_addr().unwrap();
    world.write(&file(&format!("listen = {}", fixed.port())));
    let refused = world.run(UP);
    let said = format!("{}{}", refused.out, refused.err);
    assert!(refused.code != 0 && said.contains(&fixed.port().to_string()), "{refused:?}");
    exchange(&mut connect(picked).unwrap(), GET).unwrap();
    drop(taken);
    world.expect(0, UP);
    assert_eq!((address_of(&world, "web"), world.pids()), (fixed, pids));
    exchange(&mut connect(fixed).unwrap(), GET).unwrap();
    assert!(TcpStream::connect(picked).is_err());

    fs::remove_dir_all(world.state().join("services")).unwrap();
    until_true("the proxy has exited", || TcpStream::connect(fixed).is_err());
}
