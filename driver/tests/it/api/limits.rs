//! Limits of the API: oversized, excessive and malformed requests are refused, and the driver keeps
//! running.

use std::{
    io::{Read as _, Write as _},
    time::Instant,
};

use driver::view::Edit;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::support::{
    http::{connect, exchange, get, post},
    test_env::{TestEnv, counts, eventually},
    world::TIMEOUT,
};

/// This process has both ends of each connection, which exceeds the usual soft limit of 1,024 files.
fn allow_many_connections() {
    const ENOUGH: u64 = 4_096;

    let limit = getrlimit(Resource::Nofile);
    if limit.current.is_some_and(|current| current < ENOUGH) {
        let raised = limit.maximum.map_or(ENOUGH, |maximum| maximum.min(ENOUGH));
        setrlimit(Resource::Nofile, Rlimit { current: Some(raised), ..limit }).unwrap();
    }
}

#[test]
fn oversized_and_misrouted_requests_are_refused() {
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 1)]);
    run.client();
    let socket = env.paths().socket();
    let long = format!("{{\"edit\":\"{}\"}}", "a".repeat(9 << 20));
    let response = post(&socket, "/v1/plan", &long);
    assert_eq!((response.status, response.json()["kind"].clone()), (413, "invalid".into()));
    let header = format!("x: {}\r\n", "b".repeat(1 << 10));
    for headers in [header.repeat(100), "y: 1\r\n".repeat(100)] {
        let text = format!("GET /v1/health HTTP/1.1\r\nhost: x\r\n{headers}\r\n");
        assert!(exchange(&socket, text.as_bytes()).starts_with("HTTP/1.1 431"));
    }
    let padded = |bytes: usize| {
        let text = "b".repeat(bytes);
        format!("GET /v1/health HTTP/1.1\r\nhost: x\r\nconnection: close\r\nx: {text}\r\n\r\n")
    };
    let fits = exchange(&socket, padded((64 << 10) - 256).as_bytes());
    assert!(fits.starts_with("HTTP/1.1 200"), "{fits}");
    let large = exchange(&socket, padded(64 << 10).as_bytes());
    assert!(large.starts_with("HTTP/1.1 431"), "{large}");
    assert_eq!(get(&socket, "/v1/nowhere").status, 404);
    assert_eq!(get(&socket, "/v1/plan").status, 405);
    assert_eq!(get(&socket, "/v1/plan").json()["kind"], "invalid");
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn rate_limit_returns_429_with_retry_after() {
    let env = TestEnv::new(3);
    let run = env.up(&[("web", 1)]);
    run.client();
    let socket = env.paths().socket();
    // On a busy machine, a single client may be slower than the limit.
    let flood = || {
        let mut responses = (0..500).map(|_| post(&socket, "/v1/plan", "{"));
        responses.find(|response| response.status != 400)
    };
    let busy = std::thread::scope(|scope| {
        let clients: Vec<_> = (0..16).map(|_| scope.spawn(flood)).collect();
        clients.into_iter().find_map(|client| client.join().unwrap())
    });
    let busy = busy.expect("no request was rate-limited");
    assert_eq!((busy.status, busy.json()["kind"].clone()), (429, "busy".into()));
    assert!(busy.head.contains("retry-after: 1"), "{}", busy.head);
    run.edit(&counts(&[("web", 3)]));
    run.converged();
    eventually("the API responds again", || get(&socket, "/v1/health").status == 200);
    run.stop();
    env.world.assert_invariants();
}

/// Idle clients cannot lock others out, because the longest-idle connection is closed first.
#[test]
fn idle_connections_are_closed_at_the_limit() {
    allow_many_connections();
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 1)]);
    run.client();
    let socket = env.paths().socket();
    let mut idle: Vec<_> = (0..600).map(|_| connect(&socket)).collect();
    for _ in 0..20 {
        assert_eq!(get(&socket, "/v1/health").status, 200);
    }
    assert!(run.plan(&Edit::None).unwrap().empty);
    let mut first = idle.swap_remove(0);
    assert_eq!(first.read(&mut [0; 16]).unwrap(), 0, "the oldest connection was closed");
    run.stop();
    env.world.assert_invariants();
}

#[test]
fn connection_limit_returns_503_when_all_are_busy() {
    allow_many_connections();
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 1)]);
    run.client();
    let socket = env.paths().socket();
    run.converged();
    let pass = get(&socket, "/v1/snapshot").json()["pass"].clone();
    let request = format!("GET /v1/snapshot?after={pass} HTTP/1.1\r\nhost: x\r\n\r\n");
    let busy_connection = || {
        let mut stream = connect(&socket);
        stream.write_all(request.as_bytes()).map(|()| stream)
    };
    let mut waiting: Vec<_> = (0..512).map(|_| busy_connection()).collect();
    // A connection whose request has not been read yet counts as idle and may be closed, so add
    // another one each time.
    let mut responses = (0..512).map(|_| {
        waiting.push(busy_connection());
        get(&socket, "/v1/health")
    });
    let full =
        responses.find(|response| response.status != 200).expect("the connection limit is reached");
    assert_eq!((full.status, full.json()["kind"].clone()), (503, "busy".into()));
    let length = format!("content-length: {}\r\n", full.body.len());
    assert!(full.head.contains(&length), "{full:?}");
    assert!(run.plan(&Edit::None).unwrap().empty);
    drop(waiting);
    eventually("connections are accepted again", || get(&socket, "/v1/health").status == 200);
    let metrics = get(&socket, "/metrics").body;
    let line = metrics.lines().find(|line| line.starts_with("levelhead_api_turned_away_total"));
    assert_ne!(line, Some("levelhead_api_turned_away_total 0"));
    run.stop();
    env.world.assert_invariants();
}

/// A seeded xorshift generator, so that failures are reproducible.
struct Rng(u64);

impl Rng {
    fn below(&mut self, sides: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        usize::try_from(self.0 % u64::try_from(sides).unwrap()).unwrap()
    }
}

#[test]
fn corrupted_requests_change_nothing() {
    let env = TestEnv::new(2);
    let run = env.up(&[("web", 2)]);
    run.client();
    let socket = env.paths().socket();
    let body = r#"{"edit":{"edit":"counts","counts":{"web":1}},"hash":"9eb80b7df67fd21b11181cd1d5b2ff7b127a1be43ef9d2d87405ab481cfe94d2","source":{"face":"cli","who":"ada"}}"#;
    let seeds = [
        "GET /v1/watch?cursor=1-2.3 HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n".to_owned(),
        "GET /v1/events?after=0-07070707&limit=5&wait=false HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n".to_owned(),
        format!("POST /v1/apply HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len()),
        "GET /v1/operations/1 HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n".to_owned(),
    ];
    let before = run.view();
    let mut rng = Rng(0x5eed_0123_4567_89ab);
    let deadline = Instant::now() + TIMEOUT;
    for round in 0..400 {
        let mut bytes = seeds[rng.below(seeds.len())].clone().into_bytes();
        for _ in 0..=rng.below(6) {
            let at = rng.below(bytes.len());
            match rng.below(4) {
                0 => bytes[at] = u8::try_from(rng.below(256)).unwrap(),
                1 => bytes.truncate(at.max(1)),
                2 => drop(bytes.remove(at)),
                _ => bytes.insert(at, u8::try_from(rng.below(256)).unwrap()),
            }
            if bytes.is_empty() {
                bytes.push(b'G');
            }
        }
        let mut stream = connect(&socket);
        // The driver may already have closed the connection.
        drop(stream.write_all(&bytes));
        drop(stream);
        assert!(Instant::now() < deadline, "timed out in round {round}");
    }
    eventually("the API responds", || get(&socket, "/v1/health").status == 200);
    let after = run.view();
    assert_eq!((after.generation, after.ready, after.pass), (before.generation, 2, before.pass));
    run.stop();
    env.world.assert_invariants();
}
