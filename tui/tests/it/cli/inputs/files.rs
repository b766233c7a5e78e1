//! Variables reach real nodes, credentials stay out of the state, and an upgrade replaces nothing.

use std::{fs, os::unix::fs::PermissionsExt as _};

use super::site::Site;
use crate::support::world::{World, kill, until_true};

const FILE: &str = r#"
run = "shop"
env_file = ".env"
[group.web]
boot.command = ["sh", "-c", 'echo "$1|$2|$URL|$TOKEN|$OWN_SECRET|$LITERAL_PASSWORD" | tee seen; exec sleep 600', "-", "${ODD} {{port}} {{end}} {word}", "--password=${PW}"]
boot.env = { URL = "pg://app:${DB_PASSWORD}@{slot}", LITERAL_PASSWORD = "literal-hunter" }
boot.secret_env = { TOKEN = "env:TOKEN" }
boot.env_file = "web.env"
boot.settle = "20ms"
"#;

#[test]
fn nodes_get_values_and_credentials_that_are_never_stored_or_shown() {
    let mut site = Site::new();
    site.write("cluster.toml", FILE);
    let env =
        "DB_PASSWORD='hunter-1$${x}'\r\nexport TOKEN=hunter-2\r\nPW=hunter-3\r\nODD={slot}\r\n";
    site.write(".env", env);
    site.write("web.env", "OWN_SECRET=${TOKEN}-4\n");
    let seen = |site: &Site, token: &str| {
        let want = format!(
            "{{slot}} {{port}} {{{{end}}}} {{word}}|--password=hunter-3|\
             pg://app:hunter-1$${{x}}@web-0|{token}|{token}-4|literal-hunter\n"
        );
        until_true("the node has its values", || site.expect(0, "cat seen || true").out == want);
    };
    let up = site.expect(0, "levelhead up --once --yes");
    assert!(up.err.contains("warning: cluster.toml:6:"), "{up:?}");
    seen(&site, "hunter-2");

    // A driver reads the env files itself, each time that it starts a node.
    site.drive("");
    site.write(".env", &env.replace("hunter-2", "hunter-5"));
    kill(site.pids("levelhead status")["web-0"][0]);
    seen(&site, "hunter-5");

    for verb in ["status --json", "plan --json", "file render", "logs web-0", "events", "validate"]
    {
        let done = site.expect(0, &format!("levelhead {verb}"));
        assert!(!format!("{up:?}{done:?}").contains("hunter"), "{verb}: {done:?}");
    }
    site.expect(
        1,
        "grep -r --exclude='stdout.log*' --exclude=node-secrets.json hunter- levelhead driver.log",
    );
}

#[test]
fn upgrade_keeps_comments_and_replaces_no_node() {
    let body = "# the servers\n[group.web] # first\ncount = 2\n\
                boot = { command = ['sh', '-c', 'exec sleep ${T:-600} # $$ {{x}}'], settle = '20ms' }\n";
    let mut world = World::of_version_1(body);
    world.expect(0, &["up", "--yes", "FILE"]);
    world.drive();
    let (pids, old) = (world.pids(), fs::read_to_string(world.file()).unwrap());
    let real = world.dir().join("real.toml");
    fs::rename(world.file(), &real).unwrap();
    std::os::unix::fs::symlink(&real, world.file()).unwrap();
    fs::set_permissions(&real, fs::Permissions::from_mode(0o640)).unwrap();

    let shown = world.expect(0, &["file", "upgrade", "FILE", "--dry-run"]).out;
    assert_eq!(fs::read_to_string(&real).unwrap(), old);
    world.expect(0, &["file", "upgrade", "FILE"]);
    assert_eq!(fs::read_to_string(&real).unwrap(), shown);
    assert_eq!(real.metadata().unwrap().permissions().mode() & 0o777, 0o640);
    for part in ["version = 2\n", "# the servers\n[group.web] # first", "$${T:-600} # $$$$ {{x}}'"]
    {
        assert!(shown.contains(part), "{shown}");
    }
    world.expect(0, &["up", "--yes", "FILE"]);
    assert_eq!(world.pids(), pids);
    assert!(world.expect(0, &["file", "upgrade", "FILE"]).out.contains("already in version 2"));
}

#[test]
fn files_of_the_last_release_upgrade() {
    let site = Site::new();
    for text in [
        include_str!("../../released/7a3f68c/all-keys.toml"),
        include_str!("../../released/7a3f68c/cluster.toml"),
    ] {
        site.write("cluster.toml", &text.replace('\n', "\r\n"));
        let new = site
            .expect(0, "levelhead file upgrade >&2 && levelhead validate >&2 && cat cluster.toml")
            .out;
        assert!(
            new.contains("version = 2\r\n") && !new.replace("\r\n", "").contains('\n'),
            "{new}"
        );
    }
}
