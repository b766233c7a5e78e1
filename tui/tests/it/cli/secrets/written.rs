//! A credential that is written out in a command is not shown, whichever key holds the command.

use std::fs;

use crate::support::world::World;

const GROUPS: &str = r#"
[provider.engine]
kind = "docker"
host = "unix://DIR/engine.sock"
[notify]
command = "true --password canary-notify-N"
url = "cmd:false --password canary-url-N"
[volume.data.backup]
schedule = "@yearly"
to = "backups"
before = "true --password canary-before-N"
after = "true --password canary-after-N"
[group.box]
provider = "engine"
count = 0
shape.image = "known:1"
boot.networks = "none"
boot.entrypoint = ["run", "-password", "canary-entrypoint-N"]
boot.healthcheck.command = ["curl", "-H", "Authorization: Bearer canary-health-N"]
[group.web]
autoscale = { min = 1, max = 2, target = 5, command = "sh -c 'echo 1' --password canary-load-N" }
boot.source = "app"
boot.volumes = "data"
boot.setup = "sh say --password canary-setup-N"
boot.command = "sh -c 'cat all; exec sleep 3600' --password canary-command-N"
boot.verify = [{ command = "true --password canary-verify-N" }]
boot.secret_env.A = "cmd:sh -c 'echo made-up-value' --password canary-source-N"
policy.hooks.pre_start.command = "true --password canary-hook-N"
policy.probes.readiness.exec = "true --password canary-probe-N"
[volume.data]
access = "shared"
"#;

#[test]
fn no_output_has_the_credential_of_any_command() {
    let world = World::new("");
    let file = |version: &str| {
        let groups = GROUPS.replace("-N", version).replace("DIR", world.dir().to_str().unwrap());
        format!("version = 2\nrun = 'written'\nuuid = '{}'\n{groups}", world.uuid())
    };
    let shown = |line: &str, code| {
        let done = world.expect(code, &line.split(' ').collect::<Vec<_>>());
        let text = done.out + &done.err;
        assert!(!text.contains("canary-"), "{line}: {text}");
        text
    };
    let first = file("-1");
    let all: Vec<_> = first.split([' ', '"']).filter(|word| word.starts_with("canary-")).collect();
    let app = world.dir().join("app");
    fs::create_dir(&app).unwrap();
    fs::write(app.join("all"), format!("all {} end\n", all.join(" and "))).unwrap();
    fs::write(app.join("say"), "echo said $2").unwrap();
    world.write_raw(&first);
    for line in [
        "validate",
        "plan --json",
        "up --yes",
        "status --json",
        "explain web",
        "events",
        "history --json",
    ] {
        shown(line, 0);
    }
    assert!(shown("logs web", 0).contains("and [redacted] end"));

    world.write_raw(&file("-2"));
    shown("plan --json", 0);
    let plan = shown("plan", 0);
    for key in [
        "notify.command",
        "notify.url",
        "backup.before",
        "backup.after",
        "entrypoint",
        "setup",
        "secret_env",
    ] {
        assert!(
            plan.lines().any(|line| line.contains(key) && line.contains("->")),
            "{key}: {plan}"
        );
    }
    fs::write(app.join("say"), "echo said $2; exit 1").unwrap();
    assert!(shown("up --yes", 71).contains("said [redacted]"));
    shown("logs web", 0);
    world.write_raw(&first.replace("echo made-up-value", "echo said $1 >&2; exit 1"));
    assert!(shown("plan", 71).contains("said [redacted]"));
}
