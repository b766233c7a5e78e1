//! Clients that are given several drivers, and what they show of the leader and the standbys.

use std::{fs, net::TcpListener, os::unix::fs::PermissionsExt as _, process::Command};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustix::process::Signal;

use super::rig::{Machine, Rig};
use crate::{
    console::tmux::Terminal,
    support::world::{World, code, ended, send, servers, until_true},
};

const COUNTER: &str = r#"
[group.count]
count = 1
boot.command = ["sh", "-c", "i=0; while :; do i=$((i+1)); echo $i; sleep 0.2; done"]
"#;

/// Writes a CA, and a certificate for both a driver and its clients. Returns their directory.
fn certificates(world: &World) -> String {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    // OpenSSL takes a certificate with the name of its issuer for a self-signed one.
    params.distinguished_name.push(DnType::CommonName, "test CA");
    let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    let key = KeyPair::generate().unwrap();
    let params = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
    let cert = params.signed_by(&key, &authority).unwrap();
    for (name, text) in
        [("ca", authority.pem()), ("cert", cert.pem()), ("key", key.serialize_pem())]
    {
        fs::write(world.dir().join(name), text).unwrap();
        fs::set_permissions(world.dir().join(name), fs::Permissions::from_mode(0o600)).unwrap();
    }
    world.dir().display().to_string()
}

/// Two drivers with listeners, and a client's machine.
struct Pair {
    client: World,
    machines: [Machine; 2],
    urls: [String; 2],
    /// The CA, the certificate and the key.
    pem: [String; 3],
    rig: Rig,
}

impl Pair {
    /// The first leads.
    fn start(body: &str) -> Self {
        let (rig, client) = (Rig::new(1), World::new(""));
        fs::remove_file(client.file()).unwrap();
        let dir = certificates(&client);
        let pem = ["ca", "cert", "key"].map(|name| format!("{dir}/{name}"));
        let [ca, cert, key] = &pem;
        let mut machines = [rig.machine(body), rig.machine(body)];
        let tls = ["--tls-cert", cert, "--tls-key", key, "--client-ca", ca];
        let flags = [&["--listen", "127.0.0.1:0"], &tls[..]].concat();
        machines[0].start(&flags);
        rig.until_leader(&machines[0]);
        machines[1].start(&flags);
        rig.until_standby(&machines[1]);
        let drivers = rig.drivers();
        let urls = [&drivers.leader.unwrap(), &drivers.standbys[0]];
        let urls = urls.map(|member| member.address.clone().unwrap());
        Self { client, machines, urls, pem, rig }
    }

    fn words<'a>(&'a self, words: &[&'a str], attach: &'a str) -> Vec<&'a str> {
        let [ca, cert, key] = &self.pem;
        [words, &["--attach", attach, "--ca", ca, "--client-cert", cert, "--client-key", key]]
            .concat()
    }

    /// The body and the status of a `GET`.
    fn get(&self, driver: usize, path: &str, is_authenticated: bool) -> String {
        let [ca, cert, key] = &self.pem;
        let mut curl = Command::new("curl");
        curl.args(["-s", "--noproxy", "*", "-m", "30", "-w", " %{http_code}", "--cacert", ca]);
        if is_authenticated {
            curl.args(["--cert", cert, "--key", key]);
        }
        let output = curl.arg(format!("{}{path}", self.urls[driver])).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    }

    fn output(&self, name: &str) -> String {
        fs::read_to_string(self.client.dir().join(format!("{name}.out"))).unwrap()
    }
}

#[test]
fn every_view_names_the_leader_and_a_standby_refuses_the_rest() {
    let pair = Pair::start(&servers("web", 1));
    let Pair { client, machines: [first, second], urls, .. } = &pair;
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let all = format!("https://{},{},{}", silent.local_addr().unwrap(), urls[1], urls[0]);
    client.expect(0, &pair.words(&["wait"], &all));
    client.expect(0, &pair.words(&["scale", "web=2", "--yes", "--attach", &urls[0]], &urls[1]));

    for view in [client.json(&pair.words(&["status"], &all)), first.status(), second.status()] {
        assert_eq!(view["drivers"]["leader"]["pid"], first.pid(), "{view}");
        assert_eq!(view["drivers"]["standbys"][0]["address"], urls[1], "{view}");
        assert_eq!(view["driver"]["pid"], first.pid(), "{view}");
    }
    until_true("the standby's machine shows the result", || {
        second.status()["state"] == "converged"
    });
    let text = second.expect(0, &["status", "FILE"]).out;
    assert!(text.contains("\nleader: ") && text.contains("\nstandby: "), "{text}");
    assert!(!text.contains("not supervised"), "{text}");

    let refused = client.expect(69, &pair.words(&["scale", "web=3", "--yes"], &urls[1]));
    assert!(refused.err.contains(&format!("not the leader; the leader is at {}", urls[0])));
    let snapshot = pair.get(1, "/v1/snapshot", true);
    assert!(snapshot.contains(&urls[0]) && snapshot.ends_with(" 421"), "{snapshot}");
    let anonymous = pair.get(1, "/v1/snapshot", false);
    assert!(!anonymous.contains(&urls[0]) && anonymous.ends_with(" 401"), "{anonymous}");
    assert!(pair.get(1, "/v1/health", true).ends_with(" 200"));
    assert!(pair.get(1, "/v1/ready", true).ends_with(" 503"));
    for (driver, role) in ["leader", "standby"].into_iter().enumerate() {
        let metrics = pair.get(driver, "/metrics", true);
        let role = format!("levelhead_role{{role=\"{role}\"}} 1");
        for line in
            [role.as_str(), "levelhead_failovers_total 0", "levelhead_etcd_quota_bytes 2147483648"]
        {
            assert!(metrics.lines().any(|it| it == line), "no {line} in {metrics}");
        }
    }
}

#[test]
fn clients_follow_when_the_leader_hangs_and_when_it_hands_back() {
    let mut pair = Pair::start(COUNTER);
    let all = pair.urls.join(",");
    pair.client.expect(0, &pair.words(&["wait"], &all));
    let grant =
        ["token", "grant", "me", "--cert", &pair.pem[1], "--allow", "logs", "--file", "FILE"];
    pair.machines[0].expect(0, &grant);
    until_true("the standby has the grant", || pair.get(1, "/v1/logs", true).ends_with(" 421"));
    let mut watch = pair.client.spawn("watch", &pair.words(&["watch"], &all));
    let mut logs = pair.client.spawn("logs", &pair.words(&["logs", "-f", "--no-prefix"], &all));
    until_true("both are attached", || {
        pair.output("watch").contains("converged") && !pair.output("logs").is_empty()
    });

    pair.machines[0].signal(Signal::STOP);
    let view = pair.client.json(&pair.words(&["status"], &all));
    assert_eq!(view["driver"]["pid"], pair.machines[1].pid());
    until_true("the watch notices", || pair.output("watch").contains("lost the leader"));
    assert!(pair.get(1, "/metrics", true).contains("levelhead_failovers_total 1\n"));

    pair.machines[0].signal(Signal::CONT);
    pair.rig.until_joined(&pair.machines[0]);
    let before = pair.output("logs").lines().count();
    pair.machines[1].signal(Signal::TERM);
    pair.machines[1].exited();
    pair.client.expect(0, &pair.words(&["wait", "--for", "driver"], &all));
    until_true("the log goes on", || pair.output("logs").lines().count() > before + 5);
    for child in [&mut watch, &mut logs] {
        send(child, Signal::INT);
        assert_eq!(code(ended(child)), 130);
    }
    let lines: Vec<u32> = pair.output("logs").lines().filter_map(|it| it.parse().ok()).collect();
    assert!(lines.len() > 5 && lines.is_sorted_by(|a, b| a + 1 == *b), "{lines:?}");

    pair.machines[0].signal(Signal::TERM);
    pair.machines[0].exited();
    let nobody = pair.client.expect(69, &pair.words(&["status"], &all));
    assert!(pair.urls.iter().all(|url| nobody.err.contains(url)), "{}", nobody.err);
}

#[test]
fn the_console_is_disconnected_while_no_driver_leads() {
    let mut pair = Pair::start(&servers("web", 0));
    let Some(terminal) = Terminal::open(&pair.client, 200, 30) else { return };
    let (all, leader) = (pair.urls.join(","), format!("pid {}", pair.machines[0].pid()));
    let flags = "--ca ca --client-cert cert --client-key key";
    terminal.console(&pair.client, &format!("--ascii --attach {all} {flags}"));
    terminal.shows(&["CONVERGED", &leader, "1 standby"]);

    // The search among the standbys takes longer than a silence that counts as lag.
    pair.rig.etcd.kill(0);
    let screen = terminal.shows(&["DISCONNECTED", "found no leader", "no leader reachable"]);
    assert!(!screen.lines().next().unwrap().contains(&leader), "{screen}");
    pair.rig.etcd.restart(0);
    terminal.press(&["R"]);
    terminal.shows(&["CONVERGED"]);
}

#[test]
fn a_client_is_told_when_the_leader_does_not_listen() {
    let mut pair = Pair::start(&servers("web", 0));
    pair.machines[0].signal(Signal::TERM);
    pair.machines[0].exited();
    pair.rig.until_leader(&pair.machines[1]);
    pair.machines[0].start(&[]);
    pair.rig.until_standby(&pair.machines[0]);
    // This makes the other driver the leader, and the one with a listener its standby.
    pair.machines[1].signal(Signal::STOP);
    pair.rig.until_leader(&pair.machines[0]);
    pair.machines[1].signal(Signal::CONT);
    pair.rig.until_standby(&pair.machines[1]);

    let all = format!("{0},{0}", pair.urls[1]);
    let refused = pair.client.expect(69, &pair.words(&["status"], &all));
    assert!(refused.next().contains("restart the leader with --listen"), "{refused:?}");
    let bare = pair.client.expect(64, &pair.words(&["status"], &all.replace("https://", "")));
    assert!(bare.next().contains(&pair.urls[1]), "{bare:?}");
}

#[test]
fn provider_is_tested_away_from_the_leader_and_a_killed_test_is_cleaned_up() {
    let rig = Rig::new(1);
    let body = format!("[provider.here]\nkind = \"process\"\n{COUNTER}");
    let mut leader = rig.machine(&body);
    leader.start(&[]);
    rig.until_leader(&leader);
    let other = rig.machine(&body);
    let state = other.json(&["doctor"])["state"].as_str().unwrap().to_owned();
    let records =
        || fs::read_dir(format!("{state}/doctor/provider-tests")).map_or(0, Iterator::count);

    let test = ["doctor", "--provider", "here"];
    assert!(other.expect(0, &test).out.contains("passed   a_hook_completes_once"));
    assert_eq!(records(), 0);

    let mut doctor = other.spawn("doctor", &test);
    let folders = || fs::read_dir(format!("{state}/doctor")).unwrap().flatten();
    let has_nodes = || folders().any(|folder| folder.path().join("here/fence").exists());
    until_true("the test has begun", has_nodes);
    send(&doctor, Signal::KILL);
    ended(&mut doctor);
    assert_eq!(records(), 1);
    other.expect(0, &["doctor"]);
    assert_eq!(records(), 0);
    assert!(!has_nodes());
}
