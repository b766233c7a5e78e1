//! Clients of a running driver: waiting, watching, and attaching by socket or over the network.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use rustix::process::Signal;
use serde_json::Value;

use crate::support::world::{World, code, ended, group, node, send, servers, until, until_true};

/// The output so far of the command spawned as `name`.
fn printed(world: &World, name: &str) -> String {
    fs::read_to_string(world.dir().join(format!("{name}.out"))).unwrap_or_default()
}

/// Success, a hold and a timeout each have their own exit code.
#[test]
fn wait_exit_code_reflects_the_outcome() {
    let mut world = World::new(&servers("web", 2));
    let none = world.expect(69, &["wait", "FILE", "--timeout", "30s"]);
    assert!(none.err.contains("levelhead driver"), "{}", none.err);
    world.expect(75, &["wait", "FILE", "--for", "driver", "--timeout", "50ms"]);
    let mut early = world.spawn("early", &["wait", "FILE", "--for", "driver", "--timeout", "60s"]);
    world.drive();
    assert_eq!(code(ended(&mut early)), 0);
    let done = world.expect(0, &["wait", "FILE", "--timeout", "60s"]);
    assert!(done.out.contains("2 of 2 nodes ready"), "{}", done.out);
    world.expect(0, &["wait", "FILE", "--for", "ready=web"]);
    world.expect(65, &["wait", "FILE", "--for", "ready=nowhere"]);
    world.expect(64, &["wait", "FILE", "--for", "rain"]);

    let generation = world.status()["generation"].as_u64().unwrap();
    let next = format!("generation={}", generation + 1);
    let mut waits = world.spawn("waits", &["wait", "FILE", "--for", &next, "--json"]);
    world.expect(0, &["scale", "web=3", "--yes", "--detach", "--file", "FILE"]);
    assert_eq!(code(ended(&mut waits)), 0);
    let reported: Value = serde_json::from_str(&printed(&world, "waits")).unwrap();
    assert_eq!((&reported["ready"], &reported["state"]), (&3.into(), &"converged".into()));
    let past = world.expect(73, &["wait", "FILE", "--for", &format!("generation={generation}")]);
    assert!(past.err.contains("was superseded by"), "{}", past.err);

    let mut world = World::new(&format!(
        "{}[group.web.policy.restart]\nattempts = 2\ninitial = \"50ms\"\n",
        group("web", 1, r#"["sh", "-c", "exit 7"]"#)
    ));
    world.drive();
    let held = world.expect(72, &["wait", "FILE", "--timeout", "60s"]);
    assert_eq!(
        held.next().matches("--file").count(),
        1,
        "the suggested command can be pasted: {held:?}"
    );
    assert!(held.err.contains("levelhead release web-0"), "{}", held.err);
}

#[test]
fn wait_survives_a_driver_restart() {
    let mut world = World::new(&servers("web", 1));
    world.drive();
    world.until_state("converged");
    let mut waits = world.spawn("waits", &["wait", "FILE", "--for", "generation=2"]);
    until_true("it is watched", || watchers(&world) == 1);
    assert_eq!(world.end_driver(Signal::TERM), 143);
    world.write(&servers("web", 2));
    world.drive();
    assert_eq!(code(ended(&mut waits)), 0, "{}", printed(&world, "waits"));
}

/// The number of watch connections that the driver reports.
fn watchers(world: &World) -> u64 {
    use std::io::{Read as _, Write as _};
    let socket = world.state().join("control.sock");
    let mut stream = std::os::unix::net::UnixStream::connect(socket).unwrap();
    stream.write_all(b"GET /metrics HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").unwrap();
    let mut text = String::new();
    stream.read_to_string(&mut text).unwrap();
    let line = text.lines().find_map(|line| line.strip_prefix("levelhead_api_watchers "));
    line.unwrap().parse().unwrap()
}

#[test]
fn followers_receive_changes_as_they_happen() {
    let mut world = World::new(&servers("web", 1));
    world.expect(69, &["status", "FILE", "--watch"]);
    world.drive();
    world.until_state("converged");
    let followers: Vec<_> = [
        ("watch", vec!["watch", "FILE"]),
        ("watch-json", vec!["watch", "FILE", "--json"]),
        ("status", vec!["status", "FILE", "--watch"]),
        ("status-json", vec!["status", "FILE", "--watch", "--json"]),
        ("events", vec!["events", "FILE", "--follow"]),
    ]
    .into_iter()
    .map(|(name, words)| (name, world.spawn(name, &words)))
    .collect();
    until_true("four watch", || watchers(&world) == 4);
    world.expect(0, &["scale", "web=2", "--yes", "--file", "FILE"]);
    for (name, mut child) in followers {
        until_true(&format!("{name} reports web-1"), || {
            let text = printed(&world, name);
            let state = if name.ends_with("json") { "handed-off" } else { "Running" };
            text.contains("web-1") && (text.contains(state) || name == "events")
        });
        send(&child, Signal::INT);
        assert_eq!(code(ended(&mut child)), 130, "{name}");
    }
    assert!(
        !printed(&world, "status").contains('\x1b'),
        "output to a file has no escape sequences"
    );
    for name in ["watch-json", "status-json"] {
        let text = printed(&world, name);
        let lines = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        assert!(lines.count() > 1, "{name}: {text}");
    }
    assert_eq!(world.end_driver(Signal::TERM), 143);
}

/// With `ACCESSIBLE`, the console prints plain lines, never redraws, and still supervises the run.
#[test]
fn accessible_console_prints_plain_lines() {
    let world = World::new(&servers("web", 1));
    let out = fs::File::create(world.dir().join("lines.out")).unwrap();
    let mut console = world.command(&["console", "FILE"]);
    let mut console = console.env("ACCESSIBLE", "1").stdout(out).spawn().unwrap();
    until_true("it says that the node is ready", || {
        let printed_text = printed(&world, "lines");
        printed_text.contains("web-0 Running") && printed_text.contains("run converged")
    });
    world.expect(0, &["scale", "web=2", "--yes", "--file", "FILE"]);
    until_true("it reports the next node", || printed(&world, "lines").contains("web-1 Running"));
    send(&console, Signal::INT);
    assert_eq!(code(ended(&mut console)), 130);
    let printed_text = printed(&world, "lines");
    assert!(!printed_text.contains('\x1b') && !printed_text.contains('\r'), "{printed_text}");
    assert_eq!(world.status()["state"], "unattended");
}

/// This works even in a directory without a config file.
#[test]
fn attach_by_socket_works_from_any_directory() {
    let mut world = World::new(&servers("web", 1));
    world.drive();
    world.until_state("converged");
    let socket = world.state().join("control.sock").display().to_string();
    let away = World::new("");
    fs::remove_file(away.file()).unwrap();
    let view = away.json(&["status", "--attach", &socket]);
    assert_eq!(view["uuid"], world.uuid());
    let events = away.expect(0, &["events", "--attach", &socket]).out;
    assert!(events.contains("web-0"), "{events}");
    let scaled = away.expect(0, &["scale", "web=2", "--yes", "--attach", &socket]);
    assert!(scaled.err.contains("converged: 2 of 2"), "{scaled:?}");
    assert_eq!(world.status()["ready"], 2);
    assert!(!away.state().exists(), "nothing is written where the caller is");
    away.expect(0, &["logs", "web-0", "--attach", &socket]);
    let local = away.expect(64, &["doctor", "--attach", &socket]);
    assert!(local.err.contains("without --attach"), "{}", local.err);
    // A missing local file cannot be planned, and suggested commands work from this directory.
    let unread = away.expect(65, &["plan", "FILE", "--attach", &socket]);
    assert!(unread.err.contains("to apply"), "{}", unread.err);
    let dry = away.expect(0, &["scale", "web=3", "--dry-run", "--attach", &socket]).out;
    assert!(dry.contains(&format!("--attach {socket}")), "{dry}");
    let gone = away.dir().join("gone.sock").display().to_string();
    away.expect(69, &["status", "--attach", &gone]);
    // A file that belongs to another run is refused.
    away.write(&servers("api", 1));
    let wrong = away.expect(65, &["up", "FILE", "--yes", "--attach", &socket]);
    assert!(wrong.err.contains("this driver supervises"), "{}", wrong.err);
    assert!(node(&world.status(), "api-0").is_null());
}

fn write(dir: &Path, name: &str, text: &str) -> String {
    let path: PathBuf = dir.join(name);
    fs::write(&path, text).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
    path.display().to_string()
}

/// The PEM files for a driver on localhost.
struct Certificates {
    ca: String,
    cert: String,
    key: String,
}

fn certificates(world: &World) -> Certificates {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let key = KeyPair::generate().unwrap();
    let params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
    let cert = params.signed_by(&key, &authority).unwrap();
    Certificates {
        ca: write(world.dir(), "ca.pem", &authority.pem()),
        cert: write(world.dir(), "server.pem", &cert.pem()),
        key: write(world.dir(), "server.key", &key.serialize_pem()),
    }
}

/// The token is never stored, and the driver refuses to listen until one exists.
#[test]
fn remote_access_requires_a_token() {
    let world = World::new(&servers("web", 1));
    let Certificates { ca, cert, key } = certificates(&world);
    let drive =
        ["driver", "FILE", "--listen", "127.0.0.1:0", "--tls-cert", &cert, "--tls-key", &key];
    let nobody = world.expect(71, &drive);
    assert!(nobody.err.contains("levelhead token add"), "{}", nobody.err);
    assert!(!world.state().join("journal.db").exists(), "the run was not taken");
    world.expect(64, &["driver", "FILE", "--listen", "127.0.0.1:0"]);

    let token = world.expect(0, &["token", "add", "ada", "--file", "FILE"]).out.trim().to_owned();
    let reader = world.expect(0, &["token", "add", "bot", "--read-only", "--file", "FILE"]).out;
    let reader = write(world.dir(), "reader", &reader);
    let writer = write(world.dir(), "writer", &token);
    let mut driver = world.spawn("network", &drive);
    let address = until("it logs its address", || {
        let printed_text = fs::read_to_string(world.dir().join("network.err")).ok()?;
        let at = printed_text.split("address=127.0.0.1:").nth(1)?;
        at.split_whitespace().next().map(str::to_owned)
    });
    let port: String = address.chars().take_while(char::is_ascii_digit).collect();
    let url = format!("https://localhost:{port}");
    let far = |words: &[&str], token: &str| {
        let words = [words, &["--attach", &url, "--ca", &ca, "--token-file", token]].concat();
        world.run(&words)
    };
    let waited = far(&["wait", "FILE", "--timeout", "60s"], &reader);
    assert_eq!(waited.code, 0, "{waited:?}");
    let refused = far(&["scale", "web=2", "--yes", "--file", "FILE"], &reader);
    assert_eq!(refused.code, 71, "{refused:?}");
    assert!(refused.err.contains("`bot` is read-only"), "{refused:?}");
    let done = far(&["scale", "web=2", "--yes", "--file", "FILE"], &writer);
    assert_eq!(done.code, 0, "{done:?}");
    assert_eq!(world.status()["ready"], 2);
    world.expect(0, &["token", "grant", "ada", "--allow", "exec", "--file", "FILE"]);
    let exec =
        ["exec", "web-0", "--file", "FILE", "--attach", &url, "--ca", &ca, "--token-file", &writer];
    let mut open =
        world.spawn("exec", &[&exec[..], &["--", "sh", "-c", "echo begun; sleep 900"]].concat());
    until("the command runs", || {
        fs::read_to_string(world.dir().join("exec.out")).ok()?.find("begun")
    });
    world.expect(0, &["token", "revoke", "ada", "--file", "FILE"]);
    assert!(!crate::support::world::ended(&mut open).success());
    assert_eq!(far(&["status", "FILE"], &writer).code, 71);
    let list = world.expect(0, &["token", "list", "--file", "FILE"]).out;
    assert!(list.contains("bot") && !list.contains("ada") && !list.contains("lh_"), "{list}");
    let nameless = world.expect(64, &["status", "FILE", "--attach", &url]);
    assert!(!nameless.err.contains("not valid"), "{}", nameless.err);
    let dry = far(&["scale", "web=3", "--dry-run", "--file", "FILE"], &reader);
    let way = format!("--attach {url} --ca {ca} --token-file {reader}");
    assert!(dry.out.contains(&way), "{dry:?}");
    let stranger = far(&["status", "FILE"], &writer);
    assert!(stranger.err.contains("`levelhead token add NAME`"), "{stranger:?}");
    world.expect(64, &["status", "FILE", "--attach", "http://localhost:1", "--ca", &ca]);
    let stranger = write(world.dir(), "other.pem", &{
        let key = KeyPair::generate().unwrap();
        CertificateParams::new(Vec::new()).unwrap().self_signed(&key).unwrap().pem()
    });
    let words = ["status", "FILE", "--attach", &url, "--ca", &stranger];
    let unknown = world.expect(69, &words);
    assert!(unknown.err.contains("certificate"), "{}", unknown.err);

    for entry in fs::read_dir(world.state()).unwrap() {
        let path = entry.unwrap().path();
        let text = fs::read(&path).unwrap_or_default();
        let there = text.windows(token.len()).any(|part| part == token.as_bytes());
        assert!(!there, "the token is in {}", path.display());
    }
    send(&driver, Signal::TERM);
    assert_eq!(code(ended(&mut driver)), 143);
}

#[test]
fn a_damaged_token_file_is_named_and_the_journal_has_a_copy() {
    let world = World::new("[group.web]\ncount = 0\nboot.command = ['sleep', '600']");
    world.expect(0, &["up", "--yes"]);
    world.expect(0, &["token", "add", "monitor"]);
    let file = world.dir().join("state/tokens.json");
    std::fs::write(&file, "").unwrap();
    let error = world.expect(66, &["token", "list"]).err;
    assert!(error.contains("tokens.json: EOF") && error.contains("remove that file"), "{error}");
    std::fs::remove_file(file).unwrap();
    assert!(world.expect(0, &["token", "list"]).out.contains("monitor"));
}
