//! Validates the requests and responses of a real driver against the document that it serves.

use std::{fs, os::unix::fs::PermissionsExt as _, process::Command};

use crate::{
    etcd::cluster::tool,
    support::world::{World, until_true},
};

/// Uses many features, so that few parts of the responses are empty.
const RUN: &str = r#"
run = "it"
budget.max_total = 10
restart_budget = { attempts = 100, window = "1m" }
retention.events.max_age = "1d"
maintenance = { timezone = "UTC", window = [{ at = "00:00", length = "2d" }] }
guardrail = [{ group = "web", confirm = "yes", reason = "it serves the site" }]
service.web = {}
volume.data = { access = "shared", backup = { schedule = "@yearly", to = "backups" } }

[group.web]
count = 2
ttl = "1h"
join.mode = "agent"
boot.command = "{levelhead} node --port {port}"
boot.ports = ["http"]
boot.volumes = ["data"]
boot.verify = [{ command = "true" }]
boot.secret_env.API_TOKEN = "file:token"

[group.report]
kind = "job"
outputs = "."
boot.command = "touch {data}/result"

[group.broken]
boot.command = "false"
policy.restart.attempts = 1
"#;

#[test]
fn every_route_responds_as_the_openapi_document_says() {
    let python = tool("python-schemas");
    let mut world = World::new("");
    let token = world.dir().join("token");
    fs::write(&token, "not-a-real-token").unwrap();
    fs::set_permissions(&token, fs::Permissions::from_mode(0o600)).unwrap();
    world.write_raw(&format!("uuid = \"{}\"{RUN}", world.uuid()));
    world.expect(0, &["validate"]);
    world.drive();
    until_true("one node is held and the others are ready", || {
        let status = world.status();
        status["ready"] == 3 && status["holds"][0].is_object()
    });
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/cli/schemas/check_api.py");
    let socket = world.state().join("control.sock");
    let done = Command::new(python).arg(script).arg(socket).output().unwrap();
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
}
