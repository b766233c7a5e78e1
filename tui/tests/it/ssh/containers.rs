//! Containers on a host that has an engine of its own, with images from a real registry.

use std::{fs, path::Path};

use super::{provider::write_v2, support::Rig};
use crate::support::{registry, world::until_true};

const DOCKERD: &str = "/usr/sbin/dockerd";

/// Starts an engine on host 1, which ends with the rig, with further `flags`. Returns its address.
pub(crate) fn start_engine(rig: &Rig, flags: &str) -> String {
    let dir = rig.dir().display();
    rig.on_host(1, &format!(
        "cd {dir}; echo '{{}}' >daemon.json
         unshare --mount --pid --fork --kill-child --mount-proc sh -c 'mount -t tmpfs none /run &&
           exec {DOCKERD} --config-file {dir}/daemon.json --data-root /run/data -H unix://{dir}/d.sock \
           --storage-driver vfs --iptables=false --bip 10.88.0.1/24 {flags}' >dockerd.log 2>&1 &"
    ));
    let log = || fs::read_to_string(rig.dir().join("dockerd.log")).unwrap_or_default();
    until_true("the engine listens", || log().contains("API listen on"));
    format!("unix://{dir}/d.sock")
}

#[test]
fn containers_of_one_digest_are_probed_and_served_through_tunnels() {
    if !Path::new(DOCKERD).exists() {
        return crate::skip::because(&format!("needs {DOCKERD}"));
    }
    let Some(rig) = Rig::start(1).filter(|_| registry::is_installed()) else { return };
    // The same images are at 127.0.0.1:5000 in the hub and on the host.
    let serve = format!("serve {} 5000", rig.dir().display());
    registry::run(rig.in_hub("sh"), &serve);
    rig.on_host(1, &registry::line(&serve));
    let digest = registry::run(rig.in_hub("sh"), "push 5000 one");
    let world = rig.world("");
    let body = format!(
        r#"{}docker.host = "{}"
[group.db]
boot = {{ command = ["{{levelhead}}", "node", "--port", "{{port}}"], ports = ["http"], settle = "50ms" }}
[service.db]
[group.web]
provider = "own"
shape.image = "127.0.0.1:5000/app:1"
boot.command = ["/busybox", "httpd", "-f", "-p", "{{port}}", "-h", "/"]
boot.ports = ["http"]
boot.env.DB = "{{service:db}}"
boot.stop_grace = "100ms"
policy.probes.readiness = {{ http = "/", interval = "200ms" }}
[service.web]
listen = "127.0.0.1:8080"
"#,
        rig.provider("own"),
        start_engine(&rig, "")
    );
    write_v2(&world, &body);
    assert!(world.expect(0, &["up", "--yes"]).err.contains(&digest));
    assert_eq!(rig.get(None, "127.0.0.1:8080"), "one");
    let sh =
        |slot, script| world.expect(0, &["exec", slot, "--", "/busybox", "sh", "-c", script]).out;
    let get =
        r"(printf 'GET / HTTP/1.0\r\n\r\n'; /busybox sleep 1) | /busybox nc ${DB%:*} ${DB#*:}";
    assert!(sh("web-0", get).contains("db-0"));

    registry::run(rig.in_hub("sh"), "push 5000 two");
    assert!(world.expect(0, &["scale", "web=2", "--yes"]).err.contains(&digest));
    let images = rig.on_host(
        1,
        &format!("curl -s --unix-socket {}/d.sock http://d/containers/json", rig.dir().display()),
    );
    assert_eq!(images.matches(&format!("127.0.0.1:5000/app@{digest}")).count(), 2, "{images}");
    let listed = &world.json(&["image", "list"])["images"][0];
    assert!(listed["kept"] == "leased" && listed["site"].is_string(), "{listed}");
    world.expect(0, &["down", "--yes"]);
    let pruned = world.json(&["image", "prune", "--yes"]);
    assert_eq!(pruned["removed"][0]["names"][0], format!("127.0.0.1:5000/app@{digest}"));
    let list = format!("curl -s --unix-socket {}/d.sock http://d/images/json", rig.dir().display());
    assert!(!rig.on_host(1, &list).contains(&digest));
    assert_eq!(rig.tunnel_ports(), 0);
}

#[test]
fn a_plan_resolves_a_tag_with_a_token_or_a_login_or_says_why_not() {
    let Some(rig) = Rig::start(1).filter(|_| registry::is_installed()) else { return };
    for server in ["5000", "5001 bearer", "5002 basic"] {
        registry::run(rig.in_hub("sh"), &format!("serve {} {server}", rig.dir().display()));
    }
    let digest = registry::run(rig.in_hub("sh"), "push 5000 one");
    let world = rig.world("");
    let login = r#"{"auths": {"127.0.0.1:5002": {"auth": "cHVzaGVyOnB1c2g="}}}"#;
    for (port, config, wanted) in [
        (5001, "{}", digest.as_str()),
        (5002, "{}", "run `docker login 127.0.0.1:5002`"),
        (5002, login, &digest),
        (5003, "{}", "is not locked: cannot resolve it at 127.0.0.1:5003"),
    ] {
        let group =
            format!("[group.web]\nprovider = \"own\"\nshape.image = \"127.0.0.1:{port}/app:1\"");
        write_v2(&world, &(rig.provider("own") + &group));
        fs::write(world.dir().join("config.json"), config).unwrap();
        let done = world.command(&["plan"]).env("DOCKER_CONFIG", world.dir()).output().unwrap();
        let shown = String::from_utf8_lossy(&done.stdout);
        assert!(done.status.success() && shown.contains(wanted), "{wanted}: {done:?}");
    }
}
