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

#[test]
fn a_credential_in_a_matrix_gets_a_warning_and_is_not_shown() {
    let job = |token: &str| {
        format!(
            "[group.fit]\nkind = 'job'\noutputs = 'out'\nmatrix.MAX_TOKENS = [512]\n\
             matrix.API_TOKEN = ['canary-first', '{token}']\n\
             boot.command = ['sh', '-c', 'mkdir {{data}}/out; touch {{data}}/out/a; echo got $API_TOKEN']\n"
        )
    };
    let world = World::new(&job("canary-second"));
    let shown = |line: &str| {
        let done = world.run(&line.split(' ').collect::<Vec<_>>());
        let text = done.out + &done.err;
        assert!(!text.contains("canary-"), "{line}: {text}");
        text
    };

    assert!(shown("up --yes").contains("`API_TOKEN` looks like a plaintext credential"));
    assert!(shown("status").contains("fit-1: API_TOKEN=[redacted] MAX_TOKENS=512"));
    assert!(shown("logs fit").contains("got [redacted]"));
    for line in ["status --json", "explain fit", "events --json", "history --json", "file render"] {
        shown(line);
    }
    let record = fs::read_to_string(world.dir().join("results/fit-0/.levelhead/run.json")).unwrap();
    assert!(!record.contains("canary-"), "{record}");

    world.write(&job("canary-third"));
    assert!(shown("plan").contains("matrix.API_TOKEN"));
    shown("plan --json");
    world.write(&job("canary-first"));
    assert!(shown("validate").contains("listed twice"));
}
