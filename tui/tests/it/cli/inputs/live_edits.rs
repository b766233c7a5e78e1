//! Live edits and rolling restarts outlast a file that does not change them.

use std::{
    io::{Read as _, Write as _},
    net::TcpStream,
};

use serde_json::json;

use super::site::{IDLE, Site};
use crate::support::world::until_true;

#[test]
fn edit_of_the_file_resets_only_the_values_that_it_changes() {
    let mut site = Site::new();
    let file = |web: u32, db: u32| {
        format!("{IDLE}count = {web}\n[group.db]\nboot.command = \"sleep 600\"\ncount = {db}\n")
    };
    let web = |site: &Site| {
        let view = site.status();
        let group = view["groups"].as_array().unwrap().iter().find(|it| it["group"] == "web");
        json!([group.unwrap()["want"], group.unwrap()["off"].as_u64().unwrap_or(0)])
    };
    site.write("cluster.toml", &file(1, 0));
    site.expect(0, "levelhead up --once -y && levelhead scale web=3 -y && levelhead stop web-0 -y");
    site.drive("");
    site.write("cluster.toml", &file(1, 1));
    until_true("the edit is applied", || site.status()["ready"] == 3);
    let up = site.expect(0, "levelhead up --once -y");
    assert!(up.err.contains("web scaled to 3, 1 of web stopped"), "{up:?}");
    assert_eq!(web(&site), json!([3, 1]));
    site.kill_driver();
    site.write("cluster.toml", &file(2, 0));
    site.expect(0, "levelhead up --once -y");
    assert_eq!(web(&site), json!([2, 1]));
    site.write("cluster.toml", &format!("on_edit = \"reset\"\n{}", file(2, 0)));
    assert_eq!(site.json("levelhead plan")["start"], 1);
    site.write("cluster.toml", &file(2, 0));
    site.expect(0, "levelhead up --once -y --reset");
    assert_eq!(web(&site), json!([2, 0]));
    site.expect(0, "levelhead down -y && levelhead up --once -y");
    assert_eq!(web(&site), json!([2, 0]));
}

const SERVERS: &str = r#"run = "shop"
[group.web]
count = 2
boot.command = "sh app.sh {port}"
policy.probes.readiness = { http = "/", interval = "100ms" }
"#;

/// The response of each node.
fn responses(site: &Site) -> Vec<String> {
    let get = |node: &serde_json::Value| {
        let address = node["endpoint"].as_str().unwrap().trim_start_matches("http=");
        let mut stream = TcpStream::connect(address).unwrap();
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n").unwrap();
        let mut text = String::new();
        stream.read_to_string(&mut text).unwrap();
        text.lines().last().unwrap().to_owned()
    };
    site.status()["nodes"].as_array().unwrap().iter().map(get).collect()
}

#[test]
fn rolling_restart_deploys_new_code_and_keeps_the_old_nodes_if_it_is_broken() {
    let mut site = Site::new();
    let code = |name: &str| format!("LEVELHEAD_SLOT={name} exec levelhead node --port $1\n");
    let file = format!("{SERVERS}boot.ports = [\"http\"]\n");
    site.write("cluster.toml", &file);
    site.write("app.sh", &code("one"));
    site.expect(0, "levelhead up --once -y");
    site.write("app.sh", &code("two"));
    let plan = site.expect(0, "levelhead restart --rolling web --dry-run");
    assert!(
        plan.out.contains("+ rolling restart") && plan.out.contains("at least 2 of 2"),
        "{plan:?}"
    );
    site.expect(0, super::site::next_of(&plan));
    assert_eq!(responses(&site), ["two", "two"]);
    assert_eq!(site.json("levelhead plan")["empty"], true);
    assert_eq!(site.status()["file"]["revised"], json!([]));

    let serving = site.pids("levelhead status");
    site.write("cluster.toml", &format!("{file}policy.stable = \"20s\"\n"));
    site.drive("");
    site.write("app.sh", "exit 1\n");
    let failed = site.expect(72, "levelhead restart --rolling web -y");
    assert!(failed.err.contains("rollback started"), "{failed:?}");
    site.expect(0, "levelhead up --once -y");
    assert_eq!(site.pids("levelhead status"), serving);
    assert_eq!(site.status()["file"]["revised"], json!([]));
    assert_eq!(responses(&site), ["two", "two"]);

    site.write("cluster.toml", &format!("{file}policy.update.max_surge = 0\n"));
    let plan =
        site.expect(0, "levelhead up --once -y && levelhead restart --rolling web --dry-run");
    assert!(
        plan.out.contains("without a surge") && plan.out.contains("at least 1 of 2"),
        "{plan:?}"
    );

    let node = site.expect(65, "levelhead restart --rolling web-0 -y");
    assert!(node.next().starts_with("levelhead restart --rolling web "), "{node:?}");
    for action in ["replace", "restart"] {
        let rail = format!("[[guardrail]]\ndeny = [\"{action}\"]\nreason = \"frozen\"\n");
        site.write("cluster.toml", &format!("{file}{rail}"));
        site.expect(0, "levelhead up --once -y");
        assert!(site.expect(71, "levelhead restart --rolling web -y").err.contains("frozen"));
    }
}
