//! Fixed ports of processes.

use std::{
    io::Read as _,
    net::{TcpListener, TcpStream, UdpSocket},
};

use crate::support::world::{World, until};

/// Answers with its group's name, and keeps its ports for a while after SIGTERM.
const SERVER: &str = "
import signal, socket, sys, time
signal.signal(signal.SIGTERM, lambda *_: (time.sleep(0.7), sys.exit()))
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(('127.0.0.1', int(sys.argv[2])))
tcp = socket.create_server(('127.0.0.1', int(sys.argv[1])))
while True:
    with tcp.accept()[0] as client:
        client.sendall(sys.argv[3].encode())
";

fn server(group: &str, port: u16) -> String {
    format!(
        "[group.{group}]\ncount = 1\nboot.ports = {{ tcp = {port}, udp = '{port}/udp' }}\n\
         boot.command = ['python3', '-c', '''{SERVER}''', '{{port}}', '{{port:udp}}', '{{group}}']\n\
         policy.probes.readiness = {{ tcp = 'tcp', interval = '100ms' }}\npolicy.restart.attempts = 1\n"
    )
}

fn answer(port: u16) -> String {
    let mut text = String::new();
    TcpStream::connect(("127.0.0.1", port)).unwrap().read_to_string(&mut text).unwrap();
    text
}

/// A listener below the ephemeral range, so that no other test's connection takes its port later.
fn listener(from: u16) -> (TcpListener, u16) {
    let mut ports = from..from + 500;
    until("a port is free", || {
        let port = ports.next()?;
        UdpSocket::bind(("127.0.0.1", port)).ok()?;
        Some((TcpListener::bind(("127.0.0.1", port)).ok()?, port))
    })
}

#[test]
fn a_fixed_port_passes_from_node_to_node_and_a_clash_stops_nothing() {
    let (_, port) = listener(7_100);
    let world = World::new(&server("old", port));
    world.expect(0, &["up", "--yes"]);
    assert_eq!(answer(port), "old");
    assert!(UdpSocket::bind(("127.0.0.1", port)).is_err());
    let scale = world.expect(65, &["scale", "old=2", "--yes"]);
    assert!(scale.err.contains(&format!("2 nodes cannot share port {port}")), "{scale:?}");

    // The new group would fail for good if it started before the old node is gone.
    world.write(&server("new", port));
    world.expect(0, &["up", "--yes"]);
    assert_eq!(answer(port), "new");

    let (foreign, other) = listener(7_600);
    world.write(&server("new", other));
    let refused = world.expect(71, &["up", "--yes"]);
    assert!(refused.err.contains(&format!("needs port {other}, which another")), "{refused:?}");
    assert_eq!(answer(port), "new");

    drop(foreign);
    world.expect(0, &["up", "--yes"]);
    assert_eq!(answer(other), "new");
    assert!(TcpStream::connect(("127.0.0.1", port)).is_err());

    world.write(&format!("{}boot.env.V = 2\n", server("new", other)));
    let plan = world.run(&["plan"]);
    assert!(
        plan.out.contains(&format!("port {other}")) && plan.out.contains("downtime"),
        "{plan:?}"
    );
}
