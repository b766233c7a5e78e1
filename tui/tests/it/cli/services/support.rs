//! Clients that keep a service under load, and other helpers for the tests of services.

use std::{
    collections::BTreeSet,
    fs,
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    process::Command,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use crate::support::world::{TIMEOUT, World, until_true};

pub(crate) const UP: &[&str] = &["up", "FILE", "--yes"];
pub(crate) const DOWN: &[&str] = &["down", "FILE", "--yes"];

/// Replaces the config file with one of version 2.
pub(crate) fn write_v2(world: &World, body: &str) {
    world.write_raw(&format!("run = \"it\"\nuuid = \"{}\"\n{body}", world.uuid()));
}

/// A run with a version 2 file, or `None` if Python is not installed.
pub(crate) fn python_world(body: &str) -> Option<World> {
    if Command::new("python3").arg("--version").output().is_err() {
        crate::skip::missing("python3");
        return None;
    }
    let world = World::new("");
    fs::write(world.dir().join("server.py"), include_str!("server.py")).unwrap();
    write_v2(&world, body);
    Some(world)
}

pub(crate) fn address_of(world: &World, service: &str) -> SocketAddr {
    world.expect(0, &["port", service, "--file", "FILE"]).out.trim().parse().unwrap()
}

/// The process id of a service's proxy.
pub(crate) fn proxy_pid(world: &World, service: &str) -> Option<i32> {
    let file = world.state().join("services").join(service).join("process.json");
    let record: serde_json::Value = serde_json::from_slice(&fs::read(file).ok()?).ok()?;
    record["pid"].as_i64()?.try_into().ok()
}

pub(crate) fn connect(address: SocketAddr) -> io::Result<BufReader<TcpStream>> {
    let stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    Ok(BufReader::new(stream))
}

/// Sends one request and returns the body of the response, which must have status 200.
pub(crate) fn exchange(stream: &mut BufReader<TcpStream>, request: &str) -> io::Result<String> {
    stream.get_mut().write_all(request.as_bytes())?;
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if stream.read_line(&mut head)? == 0 {
            return Err(io::Error::other(format!("closed after {head:?}")));
        }
    }
    let length = head.lines().find_map(|line| line.strip_prefix("Content-Length: ")?.parse().ok());
    let mut body = String::new();
    stream.take(length.unwrap_or(u64::MAX)).read_to_string(&mut body)?;
    if head.contains(" 200 ") { Ok(body.trim().to_owned()) } else { Err(io::Error::other(head)) }
}

pub(crate) const GET: &str = "GET / HTTP/1.1\r\nHost: test\r\n\r\n";
/// A request that must not be sent twice, so only a drain can save it.
pub(crate) const POST: &str = "POST / HTTP/1.1\r\nHost: test\r\nContent-Length: 2\r\n\r\nhi";

#[derive(Default)]
struct Results {
    bodies: BTreeSet<String>,
    errors: Vec<String>,
}

/// Clients that send requests until they are dropped, and never retry.
pub(crate) struct Load {
    results: Arc<Mutex<Results>>,
    stop: Arc<AtomicBool>,
    clients: Vec<JoinHandle<()>>,
}

impl Load {
    /// Starts one client for each request. The flag says whether it keeps its connection.
    pub(crate) fn start(address: SocketAddr, requests: &[(&'static str, bool)]) -> Self {
        let (results, stop) = (Arc::<Mutex<Results>>::default(), Arc::<AtomicBool>::default());
        let client = |&(request, keeps_alive): &(&'static str, bool)| {
            let (results, stop) = (Arc::clone(&results), Arc::clone(&stop));
            thread::spawn(move || {
                let mut kept = None;
                while !stop.load(Ordering::SeqCst) {
                    let stream = kept.take().map_or_else(|| connect(address), Ok);
                    match stream.and_then(|mut it| Ok((exchange(&mut it, request)?, it))) {
                        Ok((body, stream)) => {
                            results.lock().unwrap().bodies.insert(body);
                            kept = keeps_alive.then_some(stream);
                        }
                        Err(error) => {
                            let error = format!("{request:?}, keep-alive {keeps_alive}: {error}");
                            results.lock().unwrap().errors.push(error);
                        }
                    }
                    thread::park_timeout(Duration::from_millis(2));
                }
            })
        };
        let clients = requests.iter().map(client).collect();
        Self { results, stop, clients }
    }

    /// Waits for new responses with each of `bodies`, and asserts that no request has failed.
    pub(crate) fn expect(&self, after: &str, bodies: &[&str]) {
        self.results.lock().unwrap().bodies.clear();
        until_true(&format!("{bodies:?} answer after {after}"), || {
            let results = self.results.lock().unwrap();
            assert_eq!(results.errors.first(), None, "a request failed during {after}");
            bodies.iter().all(|body| results.bodies.contains(*body))
        });
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::SeqCst);
        for client in self.clients.drain(..) {
            drop(client.join());
        }
    }
}
