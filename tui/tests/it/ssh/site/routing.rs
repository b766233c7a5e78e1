//! The ingress on the driver's machine: what it passes on, what it refuses, and whom it is shared with.

use std::fs;

use serde_json::{Value, json};

use super::support::{Load, app, command, domain, gateways, sh, world, write};
use crate::{
    ssh::support::Rig,
    support::world::{kill, until_true},
};

const CURL: &str = "curl -sS -m 30 --cacert .levelhead/gateway/localhost-ca.pem";

/// Sends each argument in turn on one connection, and waits for the text after its `|`.
const TALK: &str = r#"
import socket, sys
connection, seen = socket.create_connection(("127.0.0.1", 80), timeout=30), b""
for step in sys.argv[1:]:
    sent, awaited = step.replace("\n", "\r\n").encode().split(b"|")
    connection.sendall(sent)
    while awaited not in seen:
        more = connection.recv(65536)
        seen += more
        assert more, seen
    seen = seen.split(awaited, 1)[1]
"#;

fn talk(rig: &Rig, steps: &[&str]) {
    let output = command(rig, None, "python3").args(["-c", TALK]).args(steps).output().unwrap();
    assert!(
        output.status.success(),
        "{:.200}: {}",
        steps[0],
        String::from_utf8_lossy(&output.stderr)
    );
}

fn has_tool(name: &str) -> bool {
    let is_there =
        ["/usr/bin", "/usr/sbin"].iter().any(|dir| std::path::Path::new(dir).join(name).exists());
    if !is_there {
        crate::skip::missing(name);
    }
    is_there
}

#[test]
fn requests_are_routed_by_domain_and_path_and_are_logged() {
    let Some(rig) = Rig::start(0).filter(|_| has_tool("h2load")) else { return };
    let services = "[service.web]\ndomains = ['shop.localhost']\n[service.api]\ndomains = 'Shop.localhost'\npath = '/api/'\n";
    let mut world = world(&rig, &format!("{}{}{services}", app("web", 2, ""), app("api", 1, "")));
    let up = world.expect(0, &["up", "--yes"]).err;
    assert!(up.contains("service api: https://shop.localhost/api (certificate until"), "{up}");
    let get = |rest: &str| sh(&rig, None, &format!("{CURL} {rest}"));

    for version in ["--http1.1", "--http2"] {
        let both = get(&format!("{version} https://shop.localhost/ https://shop.localhost/apix"));
        assert!(both.contains("web-0") && both.contains("web-1"), "one connection: {both}");
        let signs: String = ('!'..='~').filter(|sign| !"#'".contains(*sign)).collect();
        let unencoded =
            get(&format!("{version} -g 'https://shop.localhost/?{signs}{}'", "a".repeat(200)));
        assert!(unencoded.ends_with("hello"), "{unencoded}");
    }
    assert_eq!(
        get("-w ' %{http_version}' https://shop.localhost/api/x?token=canary"),
        "api-0 hello 2"
    );
    assert_eq!(
        get("-o /dev/null -w '%{http_code} %{redirect_url}' 'http://shop.localhost/a?b'"),
        "308 https://shop.localhost/a?b"
    );
    assert_eq!(get("-o /dev/null -w '%{http_code}' http://other.localhost/"), "404");
    let forged = "-4 --interface 127.0.0.9 -H 'X-Forwarded-For: 6.6.6.6' -H 'X-Forwarded-Proto: http' -H 'Forwarded: for=x'";
    let seen: Value =
        serde_json::from_str(&get(&format!("{forged} https://shop.localhost/headers"))).unwrap();
    let origin = ["x-forwarded-for", "x-forwarded-proto", "x-forwarded-host", "host", "forwarded"]
        .map(|it| &seen[it]);
    assert_eq!(
        json!(origin),
        json!([["127.0.0.9"], ["https"], ["shop.localhost"], ["shop.localhost"], null])
    );
    let report = sh(
        &rig,
        None,
        "h2load -n 400 -c 4 -m 10 --connect-to 127.0.0.1:443 https://shop.localhost/",
    );
    assert!(report.contains("400 succeeded") && report.contains("400 2xx"), "{report}");

    until_true("the request is logged", || {
        world.expect(0, &["logs", "--access", "api"]).out.contains("/api/x")
    });
    let log = world.expect(0, &["logs", "--access", "api"]).out;
    assert!(
        log.contains("GET shop.localhost/api/x HTTP/2.0 200 11B") && !log.contains("canary"),
        "{log}"
    );
    // The other request is the visit of `up`.
    assert_eq!(log.lines().count(), 2, "{log}");
    world.drive();
    let counted = r#"levelhead_http_requests_total{service="api",host="driver",code="2xx"} 2"#;
    until_true("the request is counted", || world.expect(0, &["metrics"]).out.contains(counted));
    let leaving = "--path-as-is -o /dev/null -w '%{http_code}' https://shop.localhost/api/%2e%2e/x";
    assert_eq!(get(leaving), "400");
    get("https://shop.localhost/api/password=canary");
    until_true("the path is logged without its credential", || {
        world.expect(0, &["logs", "--access", "api"]).out.contains("/api/password=[redacted] ")
    });
    world.expect(0, &["stop", "api", "--yes"]);
    until_true("the service has no node", || {
        get("-w '%{http_code}' https://shop.localhost/api").ends_with("503")
    });
    world.expect(0, &["down", "--yes"]);
    until_true("the gateway has exited", || gateways(&rig, None).is_empty());
}

#[test]
fn streams_pass_and_unclear_requests_are_refused() {
    let Some(rig) = Rig::start(0).filter(|_| has_tool("nghttpd")) else { return };
    let grpc = "[group.rpc]\nboot.command = \"nghttpd --no-tls --echo-upload --trailer 'grpc-status: 0' {port}\"\n\
                policy.probes.readiness = { tcp = 'main', interval = '1s' }\n[service.rpc]\ndomains = ['rpc.localhost']\n";
    let world = world(
        &rig,
        &format!("{}[service.web]\ndomains = ['a.test']\ntls = false\n{grpc}", app("web", 1, "")),
    );
    world.expect(0, &["up", "--yes"]);

    talk(
        &rig,
        &[
            "POST / HTTP/1.1\nHost: a.test\nTransfer-Encoding: chunked\n\n3\none\n|one",
            "3\ntwo\n|two",
            "0\n\n|0\n\n",
        ],
    );
    talk(
        &rig,
        &[
            "GET / HTTP/1.1\nHost: a.test\nConnection: Upgrade\nUpgrade: websocket\n\n|HTTP/1.1 101",
            "ping\n|ping",
        ],
    );
    let call = "nghttp -v -d upload -H 'content-type: application/grpc' -H ':authority: rpc.localhost' https://127.0.0.1/Echo";
    let answer = sh(&rig, None, &format!("echo message >upload; {call}"));
    assert!(answer.contains("message\n") && answer.contains("grpc-status: 0"), "{answer}");

    for unclear in [
        "Host: a.test\nContent-Length: 5\nTransfer-Encoding: chunked",
        "Host: a.test\nTransfer-Encoding: chunked\nContent-Length: 5\nConnection: close",
        "Host: a.test\nContent-Length: 5\nContent-Length: 6",
        "Host: a.test\nTransfer-Encoding: chunked, gzip",
        "Host: a.test\nContent-Length : 5",
        "Host: a.test\nHost: b.test",
        "Accept: */*",
    ] {
        talk(&rig, &[&format!("POST / HTTP/1.1\n{unclear}\n\n0\n\n|HTTP/1.1 400")]);
    }
    let long = "a".repeat(65_536);
    talk(&rig, &[&format!("GET / HTTP/1.1\nHost: a.test\nX-Long: {long}\n\n|HTTP/1.1 431")]);
}

#[test]
fn a_name_under_localhost_is_for_this_machine_only() {
    let Some(rig) = Rig::start(1) else { return };
    let site =
        app("web", 1, "") + "[service.web]\ndomains = ['a.localhost', 'a.test']\ntls = false\n";
    let world = world(&rig, &site);
    let status = |from, name: &str, address: &str| {
        let curl = format!("curl -so /dev/null -w '%{{http_code}}' -H 'Host: {name}' {address}");
        sh(&rig, from, &curl)
    };

    world.expect(0, &["up", "--yes"]);
    assert_eq!(status(None, "a.localhost", "127.0.0.1"), "200");
    assert_eq!(status(Some(1), "a.localhost", "10.77.0.1"), "404");
    assert_eq!(status(Some(1), "a.test", "10.77.0.1"), "200");

    write(&world, &(site + "[ingress]\nhttp = '*:80'\n"));
    world.expect(0, &["up", "--yes"]);
    until_true("it is open", || status(Some(1), "a.localhost", "10.77.0.1") == "200");
}

#[test]
fn runs_share_the_ports_but_not_a_domain() {
    let Some(rig) = Rig::start(0) else { return };
    let body = |group: &str, name: &str| {
        format!("{}[service.{group}]\ndomains = ['{name}.localhost']\n", app(group, 1, ""))
    };
    let (first, second) = (world(&rig, &body("one", "a")), world(&rig, &body("two", "a")));
    first.expect(0, &["up", "--yes"]);
    for words in [&["plan"][..], &["up", "--yes"]] {
        let refused = second.run(words);
        assert!(
            refused.code != 0 && refused.err.contains("already serves a.localhost"),
            "{refused:?}"
        );
    }
    assert!(second.alive().is_empty());

    write(&second, &body("two", "b"));
    second.expect(0, &["up", "--yes"]);
    let get = |name: &str| sh(&rig, None, &format!("{CURL} https://{name}.localhost/"));
    assert_eq!([get("a"), get("b")], ["one-0 hello", "two-0 hello"]);
    first.expect(0, &["down", "--yes"]);
    assert_eq!(get("b"), "two-0 hello");
    assert!(get("a").starts_with("curl: (35)"), "{}", get("a"));
}

#[test]
fn user_who_may_not_bind_the_ports_gets_the_command_that_allows_it() {
    let Some(rig) = Rig::start(2) else { return };
    (1..=2).for_each(|host| rig.add_user(host));
    let provider = rig.provider("own").replace("root@", "deploy@");
    let ingress = format!(
        "[ingress]\nhosts = {:?}\n[service.web]\ndomains = ['a.test']\ntls = false\n",
        [1, 2].map(Rig::address)
    );
    let world = world(&rig, &format!("{provider}{}{ingress}", app("web", 1, "provider = 'own'")));
    let refused = world.run(&["up", "--yes"]);
    assert!(refused.err.contains("port 80 of host 10.77.0.11 and host 10.77.0.12"), "{refused:?}");
    let setting = refused.err.split_once("`echo ").unwrap().1.split(' ').next().unwrap();
    for host in 1..=2 {
        rig.on_host(host, &format!("sysctl {setting}"));
    }
    world.expect(0, &["up", "--yes"]);
    assert_eq!(sh(&rig, None, "curl -sS -H 'Host: a.test' 10.77.0.11"), "web-0 hello");
}

#[test]
fn no_request_fails_through_an_update_a_new_certificate_and_an_upgrade() {
    let Some(rig) = Rig::start(0) else { return };
    let service =
        "[service.web]\ndomains = ['shop.test']\ntls = { cert = 'site.pem', key = 'site.pem' }\n";
    let mut world = world(&rig, &format!("{}{service}", app("web", 2, "")));
    let (site, roots) = (world.dir().join("site.pem"), world.dir().join("roots.pem"));
    let [other, old, new] = ["other.test", "shop.test", "shop.test"].map(|name| {
        let (key, mut params) = (
            rcgen::KeyPair::generate().unwrap(),
            rcgen::CertificateParams::new([name.into()]).unwrap(),
        );
        params
            .distinguished_name
            .push(rcgen::DnType::OrganizationName, uuid::Uuid::new_v4().to_string());
        params.self_signed(&key).unwrap().pem() + &key.serialize_pem()
    });
    fs::write(&site, other).unwrap();
    let refused = world.run(&["up", "--yes"]);
    assert!(refused.err.contains("the certificate is not for shop.test"), "{refused:?}");
    fs::write(&site, &old).unwrap();
    fs::write(&roots, format!("{old}{new}")).unwrap();
    world.expect(0, &["up", "--yes"]);
    let load = Load::start(command(&rig, None, "python3"), &roots, &["127.0.0.1".to_owned()]);

    // A copy of the binary counts as another build.
    let (before, copy) = (gateways(&rig, None), rig.dir().join("levelhead"));
    fs::copy(env!("CARGO_BIN_EXE_levelhead"), &copy).unwrap();
    fs::write(world.dir().join("app.py"), super::support::APP.replace("hello", "newer")).unwrap();
    let mut up = world.program(copy.to_str().unwrap());
    let up = up
        .arg("--state-dir")
        .arg(world.state())
        .args(["up", "--yes"])
        .current_dir(world.dir())
        .output()
        .unwrap();
    assert!(up.status.success(), "{up:?}");
    until_true(
        "only a new gateway runs",
        || matches!(gateways(&rig, None)[..], [pid] if pid != before[0]),
    );

    world.drive();
    let get = || {
        sh(
            &rig,
            None,
            &format!(
                "curl -sS --cacert {} --resolve shop.test:443:127.0.0.1 https://shop.test/",
                site.display()
            ),
        )
    };
    fs::write(&site, "broken").unwrap();
    until_true("the broken file is reported", || domain(&world)["problem"].is_string());
    fs::write(&site, new).unwrap();
    until_true("the new certificate is served", || get().ends_with("newer"));
    load.finish();

    gateways(&rig, None).into_iter().for_each(kill);
    until_true("the driver has restarted the gateway", || get().ends_with("newer"));
}
