//! A group with several providers fills the first and overflows to the next.

use std::fs;

use serde_json::{Value, json};

use crate::support::world::{World, kill, node, servers, until_true};

const PROVIDERS: &str = "\
[provider.near]\nkind = \"process\"\ncapacity = { nodes = 2 }\nlabels = { zone = \"a\" }\n\
[provider.far]\nkind = \"process\"\ncapacity = { nodes = 2 }\nlabels = { zone = \"b\" }\n";

fn web(count: u32, keys: &str) -> String {
    let group = servers("web", count).replacen("count =", &format!("{keys}\ncount ="), 1);
    // Slot data ties a node to its place.
    format!("{PROVIDERS}{}", group.replacen("settle =", "workdir = \"{data}\"\nsettle =", 1))
}

fn locations(world: &World) -> Value {
    world.status()["locations"].clone()
}

fn assert_has(text: &str, all: &[&str]) {
    for words in all {
        assert!(text.contains(words), "{words}: {text}");
    }
}

#[test]
fn nodes_overflow_and_stay_with_their_data() {
    let mut world = World::new(&web(2, "provider = \"near\""));
    world.expect(0, &["up", "--yes", "FILE"]);
    let first = world.pids();

    world.write(&web(3, "providers = [\"near\", \"far\"]"));
    assert_has(&world.expect(0, &["up", "--yes", "FILE"]).err, &["Placement: web-2 on far"]);
    assert!(first.iter().all(|(slot, pid)| world.pids()[slot] == *pid));
    assert_has(&world.expect(0, &["status", "FILE"]).out, &["LOCATION", "near+far"]);
    let explained = world.expect(0, &["explain", "web-2", "--file", "FILE"]).out;
    assert_has(&explained, &["placed on", "near does not have the node's data"]);

    let refused = world.expect(71, &["scale", "web=6", "--yes", "--file", "FILE"]).err;
    assert_has(
        &refused,
        &["web-4 and 1 more", "near is full", "far is full", "nothing was changed"],
    );

    // The order decides only where new slots go. A slot with data returns to it.
    world.write(&web(3, "providers = [\"far\", \"near\"]"));
    let before = world.pids();
    world.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!(world.pids(), before);
    world.drive();
    world.until_state("converged");
    kill(before["web-0"]);
    until_true("it is replaced", || node(&world.status(), "web-0")["attempt"] == 2);
    world.until_state("converged");
    let expected = json!({ "web-0": "near", "web-1": "near", "web-2": "far" });
    assert_eq!(locations(&world), expected);
    world.stop_drivers();
    world.expect(0, &["down", "--yes", "FILE"]);
    assert!(world.alive().is_empty());
    world.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!(locations(&world), expected);
    let log = world.expect(0, &["logs", "web", "--file", "FILE"]).out;
    assert_has(&log, &["web-0", "web-2"]);
}

#[test]
fn a_provider_that_reports_no_capacity_is_skipped() {
    let cloud = "[provider.cloud]\nkind = \"exec\"\nprogram = [\"/bin/sh\", \"full\"]\nvisibility_ms = 100\n";
    let group = "[group.web]\ncount = 2\nproviders = [\"cloud\", \"far\"]\n\
                 boot = { command = [\"sleep\", \"600\"], settle = \"50ms\" }\npolicy.restart.attempts = 1\n";
    let world = World::new(&format!("{PROVIDERS}{cloud}{group}"));
    let full = r#"read -r ask
case $ask in *'"call":"create-lease"'*) echo '{"error":{"class":"capacity","definite":true,"message":"sold out"}}'; exit 0 ;; esac
printf '%s\n' "$ask" | sh cloud.sh cloud
"#;
    fs::create_dir_all(world.dir().join("cloud/instances")).unwrap();
    fs::write(world.dir().join("cloud.sh"), include_str!("../../support/cloud.sh")).unwrap();
    fs::write(world.dir().join("full"), full).unwrap();
    world.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!(locations(&world), json!({ "web-0": "far", "web-1": "far" }));

    // Every provider in the list must support the group.
    let group =
        group.replace("[\"cloud\", \"far\"]", "[\"far\", \"cloud\"]").replace("600", "{data}");
    world.write(&format!("{PROVIDERS}{cloud}{group}"));
    assert_has(&world.expect(65, &["validate", "FILE"]).err, &["`{data}` is not available"]);
}

#[test]
fn labels_steer_nodes_and_mistakes_are_reported() {
    let both = "providers = [\"near\", \"far\"]";
    let world = World::new(&web(2, &format!("{both}\nplacement.spread = \"zone\"")));
    assert_has(&world.expect(0, &["up", "--yes", "FILE"]).err, &["web-0 on near; web-1 on far"]);
    world.write(&web(3, &format!("{both}\nplacement.require = {{ zone = \"b\" }}")));
    world.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!(locations(&world), json!({ "web-0": "near", "web-1": "far", "web-2": "far" }));
    world.write(&web(2, "provider = \"near\""));
    let plan = world.expect(0, &["up", "--yes", "FILE"]).err;
    assert_has(&plan, &["web-1 on near", "the data that they have now stays behind"]);

    for (keys, words) in [
        (format!("{both}\nprovider = \"near\""), "both `provider` and `providers`"),
        ("providers = []".into(), "`providers` is empty"),
        ("providers = [\"near\", \"near\"]".into(), "listed twice"),
        ("providers = [\"near\", \"farr\"]".into(), "did you mean `far`?"),
        (format!("{both}\nplacement.require = {{ zone = \"c\" }}"), "the label zone = c"),
        (format!("{both}\nplacement.spread = [\"zones\"]"), "did you mean `zone`?"),
    ] {
        world.write(&web(1, &keys));
        assert_has(&world.expect(65, &["validate", "FILE"]).err, &[words]);
    }
}
