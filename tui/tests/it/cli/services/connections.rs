//! Connections that are not HTTP: half-close, large transfers, and the drain before a stop.

use std::{
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::{Shutdown, TcpStream},
    thread,
};

use rustix::process::Signal;

use super::support::{DOWN, UP, address_of, connect, python_world, write_v2};
use crate::support::world::{ended, until_true};

/// Greets with its version, echoes, and says goodbye when the client has finished sending.
const ECHO: &str = r#"
import socketserver, sys
class Echo(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.sendall(sys.argv[2].encode() + b"\n")
        while data := self.request.recv(65536):
            self.request.sendall(data)
        self.request.sendall(b"bye")
socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[1])), Echo).serve_forever()
"#;

fn db(version: u32, drain: &str) -> String {
    format!(
        "[group.db]\nboot.command = ['python3', '-c', '''{ECHO}''', '{{port}}', '{version}']\n\
         boot.settle = '1ms'\npolicy.hooks.pre_stop.command = 'touch stopped-{version}'\n\
         policy.update = {{ max_surge = 1, observation = '0s' }}\n[service.db]\ndrain = '{drain}'\n"
    )
}

fn line(stream: &mut BufReader<TcpStream>) -> String {
    let mut line = String::new();
    stream.read_line(&mut line).unwrap();
    line
}

#[test]
fn an_open_connection_delays_a_stop_until_it_ends_or_the_drain_does() {
    let Some(mut world) = python_world(&db(1, "10m")) else { return };
    world.expect(0, UP);
    let address = address_of(&world, "db");
    let mut old = connect(address).unwrap();
    assert_eq!(line(&mut old), "1\n");

    write_v2(&world, &db(2, "10m"));
    world.drive();
    let log = world.state().join("services/db/proxy.log");
    until_true("the old node has left the table", || {
        let log = std::fs::read_to_string(&log).unwrap();
        log.contains("table: 2") && (0..3).all(|_| line(&mut connect(address).unwrap()) == "2\n")
    });
    world.end_driver(Signal::KILL);
    let mut up = world.spawn("up", UP);
    let (mut sender, data) = (old.get_ref().try_clone().unwrap(), "0123456789".repeat(800_000));
    let mut echoed = String::new();
    thread::scope(|scope| {
        scope.spawn(|| {
            sender.write_all(data.as_bytes()).unwrap();
            assert!(!world.dir().join("stopped-1").exists(), "the hook ran before the drain");
            sender.shutdown(Shutdown::Write).unwrap();
        });
        old.read_to_string(&mut echoed).unwrap();
    });
    assert!(echoed == data + "bye", "got {} bytes", echoed.len());
    assert!(ended(&mut up).success());
    assert!(world.dir().join("stopped-1").exists());

    let mut kept = connect(address).unwrap();
    assert_eq!(line(&mut kept), "2\n");
    write_v2(&world, &db(3, "100ms"));
    let done = world.expect(0, UP);
    assert_eq!(line(&mut kept), "", "the node was stopped with the connection open");
    assert!(done.err.contains("db-0 was stopped with 1 connection of service db"), "{done:?}");
    assert_eq!(world.events_of("cut-off", "db-0").len(), 1);

    // An idle connection does not delay `down`, which would otherwise outlast the test's limit.
    write_v2(&world, &db(3, "10m"));
    world.expect(0, UP);
    let mut idle = connect(address).unwrap();
    assert_eq!(line(&mut idle), "3\n");
    world.expect(0, DOWN);
}

#[test]
fn a_silent_connection_is_closed_after_its_idle_timeout() {
    let Some(world) = python_world(&(db(1, "1s") + "idle_timeout = '1s'\n")) else { return };
    world.expect(0, UP);
    let mut silent = connect(address_of(&world, "db")).unwrap();
    assert_eq!(line(&mut silent), "1\n");
    let error = silent.read_line(&mut String::new()).unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset);
    world.expect(0, DOWN);
}

#[test]
fn a_release_that_never_listens_is_rolled_back_without_a_declared_probe() {
    let file = |command: &str| {
        format!("[group.db]\nboot.command = {command}\nboot.ports = ['sql']\n[service.db]\n")
    };
    let listening = file(&format!("['python3', '-c', '''{ECHO}''', '{{port}}', '1']"));
    let Some(world) = python_world(&listening) else { return };
    world.expect(0, UP);

    let deaf = file("'sleep 600'\npolicy.update.progress_deadline = '6s'");
    write_v2(&world, &deaf);
    world.expect(72, UP);

    assert_eq!(line(&mut connect(address_of(&world, "db")).unwrap()), "1\n");
    world.expect(0, DOWN);
}

/// Answers a `POST` once the file `answer` exists, and streams to a `PUT` for ever.
const SLOW: &str = r#"
import http.server, os, sys, time
class Slow(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        open("asked", "w").close()
        while not os.path.exists("answer"):
            time.sleep(0.05)
        self.wfile.write(b"HTTP/1.0 200 Done\r\n\r\n")
    def do_PUT(self):
        self.wfile.write(b"HTTP/1.0 200 Stream\r\n\r\n")
        while True:
            self.wfile.write(b"event\n")
            time.sleep(0.1)
http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Slow).serve_forever()
"#;

#[test]
fn a_request_outlasts_the_drain_of_a_stream_and_the_progress_deadline() {
    let file = |version: u32| {
        format!(
            "[group.web]\nboot.command = ['python3', '-c', '''{SLOW}''', '{{port}}', '{version}']\n\
             policy.update.progress_deadline = '10s'\n[service.web]\n"
        )
    };
    let Some(world) = python_world(&file(1)) else { return };
    world.expect(0, UP);
    let [mut request, mut stream] = ["POST", "PUT"].map(|method| {
        let mut client = connect(address_of(&world, "web")).unwrap();
        write!(client.get_mut(), "{method} / HTTP/1.0\r\n\r\n").unwrap();
        client
    });
    until_true("the node has the request", || world.dir().join("asked").exists());

    write_v2(&world, &file(2));
    let mut up = world.spawn("up", UP);
    // The stream has ten events a second.
    for _ in 0..150 {
        assert_ne!(line(&mut stream), "", "the node was stopped before its answer");
    }
    std::fs::write(world.dir().join("answer"), "").unwrap();

    assert_eq!(line(&mut request), "HTTP/1.0 200 Done\r\n");
    assert!(ended(&mut up).success());
    world.expect(0, DOWN);
}
