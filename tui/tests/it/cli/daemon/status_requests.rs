//! The requests that `levelhead status` sends to a driver.

use std::{
    io::{self, BufRead as _, BufReader, Write as _},
    net::Shutdown,
    os::unix::net::{UnixListener, UnixStream},
    path::Path,
    sync::mpsc,
    thread,
};

use serde_json::Value;

use crate::support::world::{World, servers, until_true};

const FEATURES: &str = "[service.web]\n[volume.data]\n[budget]\nmax_per_hour = 5\n";

/// A socket in front of the driver's that reports the path of each request.
struct Relay {
    socket: String,
    paths: mpsc::Receiver<String>,
}

impl Relay {
    /// The driver appears not to have the routes that start with one of `missing`.
    fn start(world: &World, missing: &'static [&'static str]) -> Self {
        let (socket, driver) = (world.dir().join("relay.sock"), world.state().join("control.sock"));
        let listener = UnixListener::bind(&socket).unwrap();
        let (seen, paths) = mpsc::channel();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let (driver, seen) = (driver.clone(), seen.clone());
                thread::spawn(move || forward(client, &driver, missing, &seen));
            }
        });
        Self { socket: socket.display().to_string(), paths }
    }

    fn take(&self) -> Vec<String> {
        self.paths.try_iter().collect()
    }
}

fn forward(
    mut client: UnixStream,
    driver: &Path,
    missing: &[&str],
    seen: &mpsc::Sender<String>,
) -> io::Result<()> {
    let (mut request, mut line) = (BufReader::new(client.try_clone()?), String::new());
    request.read_line(&mut line)?;
    let path = line.split(' ').nth(1).unwrap_or_default().to_owned();
    if missing.iter().any(|route| path.starts_with(route)) {
        line = line.replace(&path, "/v1/no-such-route");
    }
    drop(seen.send(path));
    let mut driver = UnixStream::connect(driver)?;
    driver.write_all(line.as_bytes())?;
    let mut response = driver.try_clone()?;
    thread::spawn(move || io::copy(&mut response, &mut client));
    io::copy(&mut request, &mut driver)?;
    driver.shutdown(Shutdown::Both)
}

fn converged() -> World {
    let mut world = World::new(&(servers("web", 2) + FEATURES));
    world.drive();
    world.until_state("converged");
    world
}

/// The number of requests that the driver has answered, before the one that asks for it.
fn answered(world: &World) -> u64 {
    let metrics = world.expect(0, &["metrics"]).out;
    let series = metrics.lines().filter(|line| line.starts_with("levelhead_api_requests"));
    series.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

#[test]
fn status_is_one_request() {
    let world = converged();
    let relay = Relay::start(&world, &[]);
    for flags in [&[][..], &["--json"], &["-o", "wide"], &["--problems"], &["web-0"]] {
        world.expect(0, &[&["status", "--attach", &relay.socket], flags].concat());
        assert_eq!(relay.take(), ["/v1/status"], "{flags:?}");
    }
    // A local driver is also pinged if it is slow, which a busy machine may cause.
    until_true("a local status is one request", || {
        let before = answered(&world);
        world.expect(0, &["status"]);
        // The other one is the first for the metrics.
        answered(&world) - before == 2
    });
}

#[test]
fn status_of_an_older_driver_comes_from_its_separate_routes() {
    let world = converged();
    let relay = Relay::start(&world, &["/v1/status", "/v1/query/"]);
    let (current, older) = (world.status(), world.json(&["status", "--attach", &relay.socket]));
    assert!(relay.take().iter().any(|path| path == "/v1/snapshot"));
    let fields = |status: &Value| status.as_object().unwrap().keys().cloned().collect::<Vec<_>>();
    assert_eq!(fields(&older), fields(&current));
    assert_eq!(older["resources"].as_array().unwrap().len(), 2);
    assert_eq!((&older["ready"], &older["cost"]["max_per_hour"]), (&2.into(), &5.0.into()));
}

#[test]
fn query_that_an_older_driver_cannot_answer_suggests_a_restart() {
    let world = converged();
    let relay = Relay::start(&world, &["/v1/hosts"]);
    let refused = world.expect(65, &["host", "list", "--attach", &relay.socket]);
    assert!(refused.err.contains("restart the driver"), "{refused:?}");
}

#[test]
fn rollback_that_an_older_driver_refuses_suggests_an_upgrade() {
    let world = converged();
    let relay = Relay::start(&world, &["/v1/status", "/v1/query/"]);
    let refused = world.expect(65, &["rollback", "--yes", "--attach", &relay.socket]);
    assert!(refused.err.contains("older than 0.1.2"), "{refused:?}");
    assert!(!world.expect(65, &["rollback", "--yes"]).err.contains("older than"));
}

#[test]
fn older_driver_is_not_sent_keys_that_it_would_ignore() {
    let mut world = World::new("");
    let head = format!("run = 'it'\nuuid = '{}'\n", world.uuid());
    let released = "[service.web]\n[volume.data]\n[budget]\nmax_per_hour = 5\n[group.web]\ncount = 0\n\
                    boot = { command = 'serve {port}', volumes = ['data'], stop_signal = 'INT' }\n";
    world.write_raw(&format!("{head}{released}"));
    world.drive();
    world.until_state("converged");
    let relay = Relay::start(&world, &["/v1/status", "/v1/query/"]);
    let run = |code, text: &str, words: &[&str]| {
        std::fs::write(world.dir().join("new.toml"), format!("{head}{text}")).unwrap();
        world.expect(code, &[words, &["--file", "new.toml", "--attach", &relay.socket]].concat())
    };
    run(0, released, &["plan"]);
    let job = "[group.tick]\nkind = 'job'\nboot.command = 'true'\n";
    for (more, key) in [
        (format!("{job}schedule = '@daily'"), "`schedule` of group `tick`"),
        (format!("{job}boot.source = '.'"), "`source` of group `tick`"),
        (format!("{job}boot.secret_env.K = 'cmd:echo 1'"), "a `cmd:` secret of group `tick`"),
        ("[service.idle]\ngroup = 'web'\nidle_timeout = '1m'".into(), "`idle_timeout` of service"),
        ("[service.site]\ngroup = 'web'\ndomains = 'a.localhost'".into(), "`max_errors` of group"),
        (
            "[service.tcp]\ngroup = 'web'\nproxy_protocol = true".into(),
            "`proxy_protocol` of service",
        ),
        ("[ingress]\nhttp = 8080".into(), "`ingress`"),
        ("[notify]\ncommand = 'true'".into(), "`notify`"),
    ] {
        let refused = run(71, &format!("{released}{more}"), &["plan"]);
        assert!(refused.err.contains(&format!("does not know {key}")), "{refused:?}");
        assert!(refused.err.contains("driver --stop"), "{refused:?}");
    }
    let scheduled = format!("{released}{job}schedule = '@daily'");
    run(71, &scheduled, &["up", "--confirm", &"0".repeat(64)]);
    assert!(!relay.take().iter().any(|path| path == "/v1/apply"));
}
