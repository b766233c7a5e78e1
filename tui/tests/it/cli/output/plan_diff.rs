//! A plan lists the config keys that it changes.

use std::{fs, os::unix::fs::PermissionsExt};

use crate::support::world::World;

const BEFORE: &str = r#"
confirm = "manual"
[group.web]
count = 2
boot.command = ["sleep", "86398"]
boot.env = { VERSION = "1", OLD = "x" }
boot.settle = "50ms"
"#;

const GUARDRAIL: &str = "max_destroy = 9\nreason = \"slowly\"\n";

/// A run that is converged on [`BEFORE`].
fn running() -> World {
    let world = World::new(BEFORE);
    world.expect(0, &["up", "--yes", "FILE"]);
    world
}

fn new_version() -> String {
    BEFORE.replace(r#"VERSION = "1""#, r#"VERSION = "2""#)
}

/// The changed keys in a printed plan.
fn keys(plan: &str) -> Vec<&str> {
    let lines = plan.lines().map(str::trim_start);
    lines.filter(|line| line.starts_with(['~', '+', '-']) && line.contains(": ")).collect()
}

#[test]
fn plan_up_and_an_attached_plan_show_the_changed_key() {
    const EXPECTED: &str = r#"~ group web
    ~ count: 2 -> 3
    ~ boot.env.VERSION: "1" -> "2" (forces replacement)

  -/+ replace web-0  (configuration changed; currently ready)
  -/+ replace web-1  (configuration changed; currently ready)
    + create  web-2  (does not exist yet)
"#;
    let mut world = running();
    world.write(&new_version().replace("count = 2", "count = 3"));
    let plan = world.expect(0, &["plan", "FILE"]).out;
    assert!(plan.starts_with(EXPECTED), "{plan}");
    let up = world.expect(0, &["up", "--yes", "FILE"]);
    let changed = [
        "~ count: 2 -> 3, in web",
        r#"~ boot.env.VERSION: "1" -> "2" (forces replacement), in web"#,
    ];
    assert_eq!(keys(&up.err), changed, "{up:?}");

    world.drive();
    world.until_state("converged");
    world.write(&BEFORE.replace("count = 2", "count = 3"));
    let socket = world.state().join("control.sock").display().to_string();
    let attached = world.expect(0, &["plan", "FILE", "--attach", &socket]).out;
    assert_eq!(keys(&attached), [r#"~ boot.env.VERSION: "2" -> "1" (forces replacement)"#]);
}

#[test]
fn keys_that_replace_nodes_are_listed_as_the_file_spells_them() {
    let world = running();
    let secret = world.dir().join("secret");
    fs::write(&secret, "hunter2").unwrap();
    fs::set_permissions(&secret, fs::Permissions::from_mode(0o600)).unwrap();
    let edited = BEFORE.replace("86398", "86399").replace(r#"OLD = "x""#, r#"NEW = "a\u001B\n""#);
    world.write(&format!(
        r#"{edited}
boot.ports = ["http"]
boot.secret_env = {{ API_TOKEN = "file:secret" }}
boot.stop_signal = "INT"
boot.stdin = "open"
shape.labels = {{ api-token = "hunter3" }}
"#
    ));
    let expected = [
        r#"~ boot.command: ["sleep", "86398"] -> ["sleep", "86399"]"#,
        r#"+ boot.env.NEW: "a\u001B\n""#,
        r#"- boot.env.OLD: "x""#,
        r#"+ boot.ports: ["http"]"#,
        r#"+ boot.secret_env.API_TOKEN: "file:secret""#,
        r#"~ boot.stdin: "closed" -> "open""#,
        r#"+ boot.stop_signal: "SIGINT""#,
        r#"+ shape.labels.api-token: "[redacted]""#,
    ];
    let plan = world.expect(0, &["plan", "FILE"]).out;
    assert_eq!(keys(&plan), expected.map(|key| format!("{key} (forces replacement)")));
    let json = world.expect(0, &["plan", "FILE", "--json"]).out;
    assert!(json.contains("group.web.boot.env.NEW") && !json.contains("hunter"), "{json}");
}

#[test]
fn policy_keys_are_listed_although_no_node_is_replaced() {
    let world = running();
    assert_eq!(keys(&world.expect(0, &["plan", "FILE"]).out), Vec::<&str>::new());
    world.write(&format!(
        r#"{}
policy.restart.attempts = 7
policy.update = {{ max_surge = "50%", on_failure = "hold" }}
policy.hooks.pre_stop = {{ command = ["true"] }}
policy.probes.readiness = {{ http = "/", port = 8080, interval = "7s", statuses = [204] }}
[[guardrail]]
max_destroy = 9
reason = "slowly"
"#,
        BEFORE.replace("50ms", "2s")
    ));
    let expected = [
        r#"~ boot.settle: "50ms" -> "2s""#,
        r#"+ policy.hooks.pre_stop.command: ["true"]"#,
        r#"+ policy.probes.readiness.http: "/""#,
        r#"+ policy.probes.readiness.interval: "7s""#,
        "+ policy.probes.readiness.port: 8080",
        "+ policy.probes.readiness.statuses: [204]",
        "+ policy.restart.attempts: 7",
        r#"~ policy.update.max_surge: 0 -> "50%""#,
        "~ policy.update.max_unavailable: 1 -> 0",
        r#"~ policy.update.on_failure: "rollback" -> "hold""#,
        r#"+ guardrail: { max_destroy = 9, reason = "slowly" }"#,
    ];
    let plan = world.expect(0, &["plan", "FILE"]).out;
    assert_eq!(keys(&plan), expected);
    assert!(plan.contains("Plan: 0 to create, 0 to replace"), "{plan}");
}

#[test]
fn changed_keys_have_their_own_json_field_and_are_not_drift() {
    let world = running();
    let unchanged = world.json(&["plan", "FILE"]);
    assert_eq!(unchanged.get("config_changes"), None);

    world.write(&format!("{BEFORE}policy.restart.attempts = 7\n[[guardrail]]\n{GUARDRAIL}"));
    let plan = world.json(&["plan", "FILE"]);
    let expected = serde_json::json!({
        "key": "group.web.policy.restart.attempts", "old": null, "new": "7",
        "forces_replacement": false,
    });
    assert_eq!(plan["config_changes"][0], expected);
    let observed = plan["bound"]["observed"].as_str().unwrap();
    assert!(observed.lines().all(|line| line.starts_with(r#"{"attempt":"#)), "{observed}");
    // Drift lists the nodes that still have the old policy or revision, as in release 0.1.
    let subjects = |plan: serde_json::Value| -> Vec<_> {
        let plan: driver::view::PlanView = serde_json::from_value(plan).unwrap();
        plan.check().unwrap();
        plan.drift.into_iter().map(|drift| drift.subject).collect()
    };
    assert_eq!(subjects(plan), ["web-0", "web-1"]);
    world.write(&new_version());
    assert_eq!(subjects(world.json(&["plan", "FILE"])), ["web-0", "web-1"]);

    world.write(&format!("{BEFORE}[[guardrail]]\n{GUARDRAIL}"));
    let plan = world.json(&["plan", "FILE"]);
    assert_eq!(plan["config_changes"][0]["key"], "guardrail");
    assert_eq!(plan["drift"], serde_json::json!([]));
}

#[test]
fn saved_plan_may_have_the_wording_of_release_0_1_but_no_edited_key() {
    let world = running();
    world.write(&new_version());
    let saved = world.json(&["plan", "FILE"]);
    let apply = |code, plan: &serde_json::Value| {
        fs::write(world.dir().join("plan.json"), plan.to_string()).unwrap();
        world.expect(code, &["apply", "FILE", "--plan", "plan.json"]);
    };

    let mut edited = saved.clone();
    let key = edited["config_changes"].as_array_mut().unwrap().last_mut().unwrap();
    assert_eq!(key["key"], "group.web.boot.env.VERSION");
    key["new"] = r#""3""#.into();
    apply(65, &edited);

    let mut old = saved;
    old.as_object_mut().unwrap().remove("config_changes");
    let group = &mut old["groups"][0];
    group["impact"]["summary"] =
        "replaces 2 a few at a time: at least 1 of 2 serve, at most 2 exist at once".into();
    for change in group["changes"].as_array_mut().unwrap() {
        change["why"] = "what a node of its group is has changed".into();
    }
    apply(0, &old);
}

#[test]
fn plan_uses_the_words_of_the_file() {
    let world = World::new("");
    let write = |env: &str| {
        let web = BEFORE.replace(r#"OLD = "x""#, env);
        let db = "[group.db]\nboot.command = '{levelhead} node --port {port}'\n[service.db]\n";
        world.write_raw(&format!("version = 2\nrun = 'a'\nuuid = '{}'\n{web}{db}", world.uuid()));
    };
    write("A = 'x'");
    world.expect(0, &["up", "--yes", "FILE"]);
    let restart = world.expect(0, &["restart", "--rolling", "web", "--dry-run"]).out;
    assert!(restart.contains("(redeployed;") && !restart.contains("changed;"), "{restart}");
    write("A = '{service:db} {{service:db}} {{end}}'");
    let line = r#"~ boot.env.A: "x" -> "{service:db} {{service:db}} {{end}}" (forces replacement)"#;
    assert_eq!(keys(&world.expect(0, &["plan", "FILE"]).out), [line]);
}
