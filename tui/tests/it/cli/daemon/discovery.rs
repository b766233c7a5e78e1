//! DNS and `/v1/endpoints` list the ready nodes, as `dig` and `curl` see them.

use std::{collections::BTreeSet, fs, net::UdpSocket, process::Command};

use serde_json::{Value, json};

use crate::support::world::{World, until_true};

fn output(program: &str, arguments: &[&str]) -> String {
    String::from_utf8(Command::new(program).args(arguments).output().unwrap().stdout).unwrap()
}

#[test]
fn only_ready_nodes_are_listed_with_and_without_a_driver() {
    if let Some(tool) =
        ["dig", "curl"].into_iter().find(|it| Command::new(it).arg("-h").output().is_err())
    {
        return crate::skip::missing(tool);
    }
    let port = (8_100..8_600)
        .find(|port| UdpSocket::bind(("127.0.0.1", *port)).is_ok())
        .unwrap()
        .to_string();
    let mut world = World::new(&format!(
        "[dns]\nlisten = {port}\ndomain = 'Shop.Test.'\n[group.Web]\ncount = 2\nboot.workdir = '.'\n\
         boot.command = 'sleep 600'\nboot.ports = ['http', 'admin']\n\
         policy.probes.readiness = {{ exec = 'test ! -e {{slot}}', interval = 0.1, failures = 1 }}\n"
    ));
    let dig = |query: &str| -> BTreeSet<String> {
        let line = format!("@127.0.0.1 -p {port} +short +time=1 +tries=1 {query}");
        let answer = output("dig", &line.split(' ').collect::<Vec<_>>());
        answer
            .lines()
            .filter(|line| !line.is_empty() && !line.starts_with(';'))
            .map(str::to_owned)
            .collect()
    };
    world.expect(0, &["up", "--yes"]);
    assert_eq!(dig("web.shop.test A"), BTreeSet::from(["127.0.0.1".to_owned()]));
    assert_eq!(dig("+tcp _admin._tcp.web.shop.test SRV").len(), 2);

    world.drive();
    fs::write(world.dir().join("Web-0"), "").unwrap();
    until_true("the failing node is not answered", || dig("web-0.shop.test A").is_empty());
    let socket = world.state().join("control.sock");
    let get = |query: &str| -> Value {
        let url = format!("http://x/v1/endpoints{query}");
        serde_json::from_str(&output(
            "curl",
            &["-s", "--unix-socket", socket.to_str().unwrap(), &url],
        ))
        .unwrap()
    };
    let listed = get("");
    let [node] = listed["endpoints"].as_array().unwrap().as_slice() else { panic!("{listed}") };
    let http = &node["ports"]["http"];
    assert_eq!(dig("web.shop.test SRV"), BTreeSet::from([format!("0 1 {http} web-1.shop.test.")]));
    let targets = get("?format=prometheus&group=Web&port=http");
    assert_eq!(targets[0]["targets"], json!([format!("127.0.0.1:{http}")]), "{targets}");
    assert_eq!(targets[0]["labels"]["__meta_levelhead_slot"], "Web-1");
    assert_eq!(get("?group=other")["kind"], "invalid");

    world.expect(0, &["down", "--yes"]);
    UdpSocket::bind(format!("127.0.0.1:{port}")).expect("the server is gone");
}
