//! Container updates stay within their budget, roll back on failure and survive driver crashes.

use std::{
    io::{Read as _, Write as _},
    net::TcpStream,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
        mpsc::{self, TryRecvError},
    },
    thread,
    time::Duration,
};

use rustix::process::Signal;
use serde_json::Value;

use crate::{
    docker::support::fleet::{Fleet, group, provider, sleepers},
    support::world::{unsettled, until, until_true},
};

const SERVE: &str = r#"["httpd", "-f", "-p", "{port}", "-h", "/etc"]"#;
const SERVE_UPDATED: &str = r#"["httpd", "-f", "-p", "{port}", "-h", "/etc", "-v"]"#;

fn servers(command: &str) -> String {
    provider("")
        + &group("web", 3, command, "")
            .replace("settle = \"50ms\"", "ports = [\"http\"]\nsettle = \"300ms\"")
        + "update = { max_surge = 1 }\n"
}

/// Requests the page from each endpoint until one responds, as a load balancer would.
fn served(endpoints: &[(String, u16)]) -> bool {
    let one = |(host, port): &(String, u16)| {
        let mut stream = TcpStream::connect((host.as_str(), *port))?;
        stream.set_read_timeout(Some(Duration::from_secs(5)))?;
        stream.write_all(b"GET /image HTTP/1.0\r\n\r\n")?;
        let mut page = String::new();
        stream.read_to_string(&mut page)?;
        Ok::<bool, std::io::Error>(page.contains("levelhead-test"))
    };
    endpoints.iter().any(|endpoint| one(endpoint).unwrap_or(false))
}

fn endpoints(view: &Value) -> Vec<(String, u16)> {
    let ready = view["nodes"].as_array().unwrap().iter().filter(|node| node["ready"] == true);
    let endpoint = |node: &Value| {
        let (host, port) = node["endpoint"].as_str()?.strip_prefix("http=")?.rsplit_once(':')?;
        Some((host.to_owned(), port.parse().ok()?))
    };
    ready.filter_map(endpoint).collect()
}

/// The update has a surge of one and none unavailable.
#[test]
fn no_request_is_lost_during_an_update() {
    let Some(mut fleet) = Fleet::new(&servers(SERVE)) else { return };
    fleet.world.drive();
    fleet.world.until_state("converged");
    let before = fleet.ids();
    let (asked, lost) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
    thread::scope(|scope| {
        // A failed assertion drops the sender too: the scope waits for the client.
        let (keep_running, over) = mpsc::channel::<()>();
        let client = {
            let (asked, lost, world) = (&asked, &lost, &fleet.world);
            scope.spawn(move || {
                while over.try_recv() == Err(TryRecvError::Empty) {
                    let endpoints = endpoints(&world.status());
                    asked.fetch_add(1, Ordering::SeqCst);
                    if !served(&endpoints) {
                        lost.fetch_add(1, Ordering::SeqCst);
                    }
                }
            })
        };
        until_true("the client has begun", || asked.load(Ordering::SeqCst) > 3);
        fleet.world.write(&servers(SERVE_UPDATED));
        for (slot, old) in &before {
            until(&format!("{slot} is replaced"), || {
                let nodes = fleet.nodes();
                let all = nodes.values().flatten().filter(|one| one.runs).count();
                assert!((3..=4).contains(&all), "{nodes:?}");
                let found = nodes.get(slot)?;
                (found.len() == 1 && found[0].id != *old).then_some(())
            });
        }
        drop(keep_running);
        client.join().unwrap();
    });
    assert_eq!(lost.load(Ordering::SeqCst), 0, "of {} requests", asked.load(Ordering::SeqCst));
    fleet.world.until_state("converged");
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// The new image lacks the program. The old nodes keep serving.
#[test]
fn update_that_cannot_start_is_rolled_back() {
    let file = sleepers(3) + "update = { max_surge = 1 }\n";
    let Some(mut fleet) = Fleet::new(&file) else { return };
    fleet.world.drive();
    fleet.world.until_state("converged");
    let before = fleet.ids();
    fleet.world.write(&unsettled(&file.replace("sleep", "never")));
    until("the update is rolled back", || {
        let reported = fleet.world.events_of("update", "group/web");
        reported.iter().any(|event| event["text"].as_str().unwrap().contains("back")).then_some(())
    });
    until_true("only the old nodes are left", || fleet.nodes().values().flatten().count() == 3);
    assert_eq!(fleet.ids(), before);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// A small deterministic pseudo-random generator.
struct Rng(u64);

impl Rng {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }
}

/// The driver is killed at random points, and must neither duplicate nor lose a container.
#[test]
fn update_completes_despite_a_sweep_of_kills() {
    let points = crate::support::sweep::requested_points().map_or(8, |points| points / 4 + 1);
    let file = sleepers(3) + "update = { max_surge = 1 }\n";
    let Some(mut fleet) = Fleet::new(&file) else { return };
    fleet.world.expect(0, &["up", "FILE", "--yes"]);
    let (mut rng, mut seconds, mut kills) = (Rng(20), 3_600, 0);
    while kills < points {
        let before = fleet.ids();
        seconds += 1;
        fleet.world.write(&file.replace("3600", &seconds.to_string()));
        for lives in 1.. {
            fleet.world.drive();
            // The kill lands in whichever step is running by then. Each driver gets longer than the
            // last, because a busy engine may need seconds for one step.
            thread::sleep(Duration::from_millis(rng.below(400) + lives * lives * 10));
            let view = fleet.world.status();
            let is_over = view["state"] == "converged" && is_at(&fleet, seconds);
            assert!(is_over || lives < 40, "the update does not end: {view}");
            fleet.world.end_driver(Signal::KILL);
            if is_over {
                break;
            }
            kills += 1;
            let nodes = fleet.nodes();
            let all = nodes.values().flatten().count();
            assert!(nodes.len() == 3 && all <= 4, "after {kills} kills: {nodes:?}");
        }
        let after = fleet.ids();
        assert!(after.iter().all(|(slot, id)| before[slot] != *id), "{before:?} and {after:?}");
    }
    fleet.world.drive();
    fleet.world.until_state("converged");
    assert_eq!(fleet.ids().len(), 3);
    fleet.world.expect(0, &["down", "FILE", "--yes"]);
    fleet.assert_cleaned_up();
}

/// Whether there are exactly three containers, each running `sleep` for `seconds`.
fn is_at(fleet: &Fleet, seconds: u32) -> bool {
    let nodes = fleet.nodes();
    let command = |id: &str| {
        let seen = fleet.ask(fleet.docker.inspect_container(id, None)).ok()?;
        seen.args?.last().cloned()
    };
    let mut all = nodes.values().flatten();
    nodes.values().flatten().count() == 3
        && all.all(|one| one.runs && command(&one.id).as_deref() == Some(&*seconds.to_string()))
}
