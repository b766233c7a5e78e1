//! A group's settings reach its container and its hooks.

use std::fs;

use serde_json::json;

use super::support::{down, inspect, shell, sleeper, write, write_secret};
use crate::docker::support::fleet::Fleet;

const FILE: &str = r#"
[provider.docker]
init = true
read_only = true

[group.web]
shape.image = "IMAGE"
policy.hooks.post_start.command = ["sh", "-c", "cat /run/secrets/db > /out/seen"]
[group.web.boot]
entrypoint = ["env", "WRAPPED=a b"]
command = "sleep 3600"
user = "1000"
networks = ["none"]
mounts = ["./html:/html:ro", "./out:/out", "./new/../made:/made", { tmpfs = true, path = "/run", size = "1M" }, "/cache"]
secret_files = { "/run/secrets/db" = "file:db" }
hostname = "shop"
cap_drop = ["ALL"]
cap_add = ["NET_BIND_SERVICE"]
devices = ["/dev/zero:/dev/nothing:r"]
sysctls = { net.core.somaxconn = 1000 }
ulimits = { nofile = { soft = 512, hard = 1024 } }
shm_size = "8M"
extra_hosts = ["db.local:10.0.0.5"]
security_opt = ["no-new-privileges"]
group_add = [29]

[group.job]
kind = "job"
shape.image = "IMAGE"
[group.job.boot]
command = "grep hunter2 /etc/keys/db"
user = "1000"
read_only = false
tty = true
networks = ["none"]
secret_files = { "/etc/keys/db" = "file:db" }
"#;

#[test]
fn settings_and_secret_files_reach_the_container() {
    let Some(fleet) = Fleet::new("") else { return };
    let (world, dir) = (&fleet.world, fleet.world.dir());
    write(world, FILE);
    for name in ["html", "out"] {
        fs::create_dir(dir.join(name)).unwrap();
    }
    fs::set_permissions(dir.join("out"), std::os::unix::fs::PermissionsExt::from_mode(0o777))
        .unwrap();
    fs::write(dir.join("html/index"), "hello\n").unwrap();
    let refused = world.expect(71, &["up", "FILE", "--yes"]).err;
    assert!(refused.contains("file:db for /run/secrets/db cannot be read"), "{refused}");

    write_secret(world, "db", "hunter2-value\n");
    world.expect(0, &["up", "FILE", "--yes"]);
    let script =
        "cat /html/index /run/secrets/db /proc/sys/net/core/somaxconn; hostname; ulimit -Hn; id -G";
    assert_eq!(shell(&fleet, "web-0", script), "hello\nhunter2-value\n1000\nshop\n1024\n0 29\n");
    assert_eq!(fs::read_to_string(dir.join("out/seen")).unwrap(), "hunter2-value\n");
    assert!(dir.join("made").is_dir());
    let found = inspect(&fleet, "web-0");
    assert!(!found.to_string().contains("hunter2"));
    for (pointer, expected) in [
        ("/Config/Entrypoint", json!(["env", "WRAPPED=a b"])),
        ("/Config/Cmd", json!(["sleep", "3600"])),
        ("/HostConfig/ReadonlyRootfs", json!(true)),
        ("/HostConfig/Binds/0", json!(format!("{}/html:/html:ro", dir.display()))),
        ("/HostConfig/Tmpfs", json!({"/run": "size=1048576"})),
        ("/HostConfig/CapDrop", json!(["ALL"])),
        ("/HostConfig/CapAdd", json!(["NET_BIND_SERVICE"])),
        ("/HostConfig/Devices/0/PathInContainer", json!("/dev/nothing")),
        ("/HostConfig/ShmSize", json!(8 << 20)),
        ("/HostConfig/Ulimits/0/Soft", json!(512)),
        ("/HostConfig/ExtraHosts", json!(["db.local:10.0.0.5"])),
        ("/HostConfig/SecurityOpt", json!(["no-new-privileges"])),
    ] {
        assert_eq!(found.pointer(pointer), Some(&expected), "{pointer}");
    }
    assert!(found["Config"]["Labels"]["levelhead.data"].as_str().unwrap().contains("/cache"));
    let logs = world.expect(0, &["logs", "job-0", "--file", "FILE"]).out;
    assert!(logs.contains("[redacted]") && !logs.contains("hunter2"), "{logs}");

    write_secret(world, "db", "rotated-value");
    world.expect(0, &["restart", "web", "--yes", "--file", "FILE"]);
    assert_eq!(shell(&fleet, "web-0", "cat /run/secrets/db"), "rotated-value");
    let removed = world.expect(0, &["down", "FILE", "--yes"]).err;
    assert!(!removed.contains("kept data of job-0"), "its secret file was archived: {removed}");
    down(&fleet);
}

#[test]
fn restart_after_a_changed_secret_is_no_failure() {
    let Some(fleet) = Fleet::new("") else { return };
    let world = &fleet.world;
    let keys = "boot.secret_env.KEY = 'file:key'\npolicy.restart.when = 'never'";
    write(world, &sleeper("web", &format!("boot.networks = ['none']\n{keys}")));
    write_secret(world, "key", "first-value");
    world.expect(0, &["up", "FILE", "--yes"]);
    write_secret(world, "key", "second-value");
    let done = world.expect(0, &["restart", "web", "--yes", "--file", "FILE"]);
    assert!(!format!("{done:?}").contains("failed"), "{done:?}");
    assert_eq!(shell(&fleet, "web-0", "printf %s $KEY"), "second-value");
    let metrics = world.expect(0, &["metrics", "--file", "FILE"]).out;
    let restarts = metrics.lines().find(|line| line.starts_with("levelhead_group_restarts"));
    assert!(restarts.unwrap().ends_with(" 0"), "{metrics}");
    down(&fleet);
}
