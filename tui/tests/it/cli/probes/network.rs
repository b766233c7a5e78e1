//! HTTP and TCP probes against a real server, run by the driver and by an agent.

use std::{fs, net::TcpListener, os::unix::fs::PermissionsExt as _};

use crate::support::world::{World, free_port, node, until_true};

const TOKEN: &str = "a-token-that-stays-secret";
const PRIVATE: &str = r#"http = "/private", host = "shop.example", headers = { Authorization = "Bearer {secret:API_TOKEN}", X-Probe = "1" }"#;

fn world() -> World {
    let world = World::new("");
    fs::write(world.dir().join("server.py"), include_str!("server.py")).unwrap();
    let tls = rcgen::generate_simple_self_signed(["other.example".to_owned()]).unwrap();
    fs::write(world.dir().join("tls.pem"), tls.cert.pem() + &tls.signing_key.serialize_pem())
        .unwrap();
    let token = world.dir().join("token");
    fs::write(&token, TOKEN).unwrap();
    fs::set_permissions(token, fs::Permissions::from_mode(0o600)).unwrap();
    world
}

/// A group that runs the server with `args`, and whose readiness probe is `probe`.
fn server(name: &str, args: &str, probe: &str) -> String {
    format!(
        "[group.{name}]\ncount = 1\n\
         boot = {{ command = [\"sh\", \"-c\", \"exec python3 server.py {args}\"], workdir = \".\", ports = [\"http\"], \
         settle = \"50ms\", secret_env = {{ API_TOKEN = \"file:token\" }} }}\n\
         policy.probes.readiness = {{ {probe}, interval = \"200ms\" }}\n"
    )
}

fn all_become_ready(groups: &[(&str, &str)], more: &str) -> World {
    let mut world = world();
    let group =
        |(n, (args, probe)): (usize, &(&str, &str))| server(&format!("g{n}"), args, probe) + more;
    world.write(&groups.iter().enumerate().map(group).collect::<String>());
    world.drive();
    world.until_state("converged");
    world
}

#[test]
fn ordinary_responses_pass() {
    let probes = [
        r#"http = "/hints""#,
        r#"http = "/lf""#,
        r#"http = "/a/relative""#,
        r#"http = "/bare""#,
        r#"http = "/named""#,
        r#"http = "/away", statuses = ["200-399"]"#,
        r#"http = "/status/401", statuses = ["200-399", 401]"#,
    ];
    all_become_ready(&probes.map(|probe| ("127.0.0.1 {port}", probe)), "");
}

fn options_work(more: &str) {
    let port = free_port();
    let fixed = format!("127.0.0.3 {port}");
    let by_number = format!("http = \"/\", host = \"127.0.0.3\", port = {port}");
    let mut groups = vec![
        ("127.0.0.1 {port}", PRIVATE),
        ("127.0.0.1 {port} tls.pem", r#"http = "/", scheme = "https""#),
        (&fixed, &by_number),
    ];
    if TcpListener::bind("[::1]:0").is_ok() {
        groups.extend([("::1 {port}", r#"http = "/""#), ("::1 {port}", r#"tcp = "http""#)]);
    }
    let mut world = all_become_ready(&groups, more);
    world.stop_drivers();
    for file in fs::read_dir(world.state()).unwrap() {
        let path = file.unwrap().path();
        let bytes = fs::read(&path).unwrap_or_default();
        let has_token = String::from_utf8_lossy(&bytes).contains(TOKEN);
        assert!(!has_token || path.ends_with("node-secrets.json"), "{}", path.display());
    }
}

#[test]
fn driver_uses_the_options() {
    options_work("");
}

#[test]
fn agent_uses_the_options() {
    options_work("join.mode = \"agent\"\n");
}

#[test]
fn status_shows_the_latest_reason_and_new_options_replace_no_node() {
    let mut world = world();
    let probe = r#"http = "/status/503", failures = 1"#;
    let slow =
        |probe: &str| server("web", "127.0.0.1 {port}", probe).replace("exec ", "sleep 1; exec ");
    world.write(&slow(probe));
    world.drive();
    until_true("the reason is the status", || world.status().to_string().contains("status 503"));
    world.write(&slow(&format!("{probe}, statuses = [503]")));
    let view = world.until_state("converged");
    assert_eq!(node(&view, "web-0")["attempt"], 1);
}

#[test]
fn rollback_restores_the_options_of_its_revision() {
    let world = world();
    world.write(&server("web", "127.0.0.1 {port}", PRIVATE));
    world.expect(0, &["up", "--yes", "FILE"]);
    let bad = server("web", "missing-arguments", r#"http = "/private", statuses = [418]"#);
    world.write(&bad.replace("50ms", "5s"));
    world.expect(72, &["up", "--yes", "FILE"]);
    assert_eq!(node(&world.status(), "web-0")["ready"], true);
}

#[test]
fn bad_options_are_refused_with_their_location() {
    let world = world();
    for (probe, message) in [
        (r#"http = "/", statuses = ["399-200"]"#, "invalid status code or range"),
        (r#"http = "/", statuses = []"#, "`statuses` is empty"),
        (r#"http = "/", scheme = "ftp""#, "unknown scheme"),
        (r#"http = "/", host = "http://web:80""#, "not an IP address or a host name"),
        (r#"http = "/", port = 70000"#, "too large"),
        (r#"http = "/", headers = { "a b" = "1" }"#, "invalid header name"),
        (r#"http = "/", headers = { A = "1\r\nB: 2" }"#, "control character"),
        (r#"http = "/", headers = { A = "{secret:OTHER}" }"#, "does not have"),
        (
            r#"http = "/", headers = { Authorization = "Bearer hunter2" }"#,
            "looks like a plaintext credential",
        ),
        (r#"http = "/", headers = { X-Api-Key = "hunter2" }"#, "looks like a plaintext credential"),
        (r"tcp = 80, statuses = [200]", "no effect on this kind of probe"),
    ] {
        world.write(&format!("credentials = \"deny\"\n{}", server("web", "", probe)));
        let refused = world.expect(65, &["validate", "FILE"]);
        assert!(refused.err.contains(message) && refused.err.contains(".toml:"), "{refused:?}");
        assert!(!refused.err.contains("hunter2"), "{refused:?}");
    }
}
