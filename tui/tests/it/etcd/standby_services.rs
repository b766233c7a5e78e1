//! The services on a standby's machine. Each machine and the SSH host has a network of its own.

use std::{
    io::{self, BufRead as _, BufReader},
    net::{Shutdown, TcpStream},
    os::unix::net::UnixListener,
    process::{Child, Stdio},
    thread,
};

use rustix::process::Signal;

use super::rig::{Machine, Rig};
use crate::{ssh::support::Rig as Hosts, support::world::until_true};

const WEB: &str = "127.0.0.1:8080";
/// The host of the rig that is the standby's machine. The leader's is the hub.
const STANDBY: Option<usize> = Some(2);

/// Passes the connections to an address on to a Unix socket.
const RELAY: &str = r#"
import socket, sys, threading
def copy(a, b):
    try:
        while data := a.recv(65536): b.sendall(data)
        b.shutdown(socket.SHUT_WR)
    except OSError: pass
host, port = sys.argv[1].split(":")
server = socket.create_server((host, int(port)))
print(flush=True)
while True:
    near, far = server.accept()[0], socket.socket(socket.AF_UNIX)
    near.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    far.connect(sys.argv[2])
    for pair in (near, far), (far, near): threading.Thread(target=copy, args=pair).start()
"#;

/// A node that takes a while to answer, and does not finish its requests when it is stopped.
const SLOW: &str = r#"
import http.server, sys, time
class Slow(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        time.sleep(0.7)
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: 5\r\n\r\nweb-" + sys.argv[2].encode())
http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Slow).serve_forever()
"#;

fn file(hosts: &Hosts, version: u32) -> String {
    let (options, target) = (hosts.options(), Hosts::target(1));
    format!(
        r#"[provider.own]
kind = "ssh"
hosts = ["{target}"]
{options}
[group.web]
count = 1
provider = "own"
boot = {{ command = ["python3", "-c", {SLOW:?}, "{{port}}", "{version}"], ports = ["http"] }}
policy.update = {{ mode = "rolling", max_surge = 1 }}
policy.probes.readiness = {{ http = "/", port = "http", interval = "5s", timeout = "5s" }}
[service.web]
listen = "{WEB}"

[group.db]
count = 1
boot = {{ command = ["{{levelhead}}", "node", "--port", "{{port}}"], ports = ["http"] }}
[service.db]
listen = "127.0.0.1:8081"

[dns]
listen = "127.0.0.1:5353"
"#
    )
}

/// Makes etcd's address work in the network of `machine`. The relay ends with that network.
fn connect_to_etcd(rig: &Rig, machine: &Machine) -> Child {
    let address = rig.etcd.endpoints()[0].trim_start_matches("http://").to_owned();
    let socket = machine.dir().join("etcd.sock");
    let listener = UnixListener::bind(&socket).unwrap();
    let mut python = machine.program("python3");
    let mut relay =
        python.args(["-c", RELAY, &address]).arg(socket).stdout(Stdio::piped()).spawn().unwrap();
    BufReader::new(relay.stdout.take().unwrap()).read_line(&mut String::new()).unwrap();
    thread::spawn(move || {
        for near in listener.incoming().flatten() {
            let Ok(far) = TcpStream::connect(&address) else { return };
            far.set_nodelay(true).unwrap();
            let (from, to) = (near.try_clone().unwrap(), far.try_clone().unwrap());
            thread::spawn(move || (io::copy(&mut &from, &mut &to), to.shutdown(Shutdown::Write)));
            thread::spawn(move || {
                (io::copy(&mut &far, &mut &near), near.shutdown(Shutdown::Write))
            });
        }
    });
    relay
}

#[test]
fn a_standby_serves_through_an_update_and_a_failover_until_the_run_is_down() {
    let Some(hosts) = Hosts::start(2) else { return };
    let rig = Rig::new(1);
    let [mut first, mut second] = [None, STANDBY].map(|host| {
        let mut machine = rig.machine(&file(&hosts, 1));
        machine.run_under(hosts.prefix(host));
        machine
    });
    let relays = [&first, &second].map(|machine| connect_to_etcd(&rig, machine));
    let listeners = || hosts.on_host(2, "ss -Hltunp");
    first.start(&[]);
    rig.until_leader(&first);
    second.start(&[]);
    first.expect(0, &["wait", "FILE"]);
    until_true("the standby serves", || hosts.get(STANDBY, WEB) == "web-1");
    until_true("it serves DNS", || listeners().contains(":5353 "));
    until_true("it reports the node of the leader's machine", || {
        second.log().lines().any(|it| it.contains("db-0") && it.contains("loopback address"))
    });

    let loads = [(); 3].map(|()| Hosts::load_with(second.program("python3"), WEB));
    rig.write(&first, &file(&hosts, 2));
    first.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!(hosts.get(STANDBY, WEB), "web-2");
    assert!(!first.log().contains("not reported as drained"), "{}", first.log());
    until_true("the old tunnel is closed", || listeners().matches("\"ssh\"").count() == 1);

    first.signal(Signal::KILL);
    first.exited();
    rig.until_leader(&second);
    first.start(&[]);
    rig.until_joined(&first);
    second.signal(Signal::TERM);
    second.exited();
    rig.until_leader(&first);
    second.start(&[]);
    rig.until_standby(&second);
    assert_eq!([None, STANDBY].map(|host| hosts.get(host, WEB)), ["web-2", "web-2"]);
    assert!(loads.into_iter().all(|load| load.finish() > 1));

    first.expect(0, &["down", "--yes", "FILE"]);
    until_true("the standby has removed everything", || {
        let left = listeners();
        !left.contains("levelhead") && !left.contains("\"ssh\"")
    });
    for mut relay in relays {
        relay.kill().unwrap();
        relay.wait().unwrap();
    }
}
