//! The behaviour that needs no cluster: invalid settings, the supply policy and proxies.

use std::net::{SocketAddr, TcpListener};

use serde_json::json;

use super::support::{POD, world};
use crate::support::world::{World, until_true};

#[test]
fn settings_that_a_pod_cannot_have_are_explained() {
    let group = |keys: &str| format!("[group.web]\n{POD}\n{keys}\n");
    let rows = [
        ("namespace = \"Shop\"".to_owned(), "must be the name of a namespace"),
        ("volume_sizes.db = \"big\"".to_owned(), "must be a Kubernetes quantity"),
        ("force_delete_after = \"1ms\"".to_owned(), "must be a duration"),
        (group("kubernetes.selector = {}"), "use one of node_selector"),
        (group("kubernetes.tolerations = [{ efect = \"NoSchedule\" }]"), "unknown field `efect`"),
        (group("kubernetes.spec.restartPolicy = \"Always\""), "remove `restartPolicy`"),
        (group("kubernetes.spec.containers = [{ name = 'web' }]"), "container, \"node\""),
        ("driver_spec.containers = [{ name = 'node', image = 'a' }]".to_owned(), "remove `image`"),
        (
            group("boot.ports = ['a']\n[service.web]\ndomains = ['a.test']\nbuffer = true"),
            "`buffer`",
        ),
        (group("boot.user = \"nobody\""), "UID:GID"),
        (group("boot.mounts = [\"./site:/site\"]"), "a mount from this machine"),
        (group("join.mode = \"agent\"\nboot.command = \"app\""), "agent_path"),
    ];
    for (rest, expected) in rows {
        let done = world(&rest).run(&["validate", "FILE"]);
        assert!(done.code != 0 && done.err.contains(expected), "{rest}: {done:?}");
    }
}

#[test]
fn validate_names_the_groups_that_stay_on_bare_pods() {
    let warnings = |keys: &str| {
        world(&format!("[group.web]\n{POD}\nboot.ports = ['http']\n{keys}\n"))
            .expect(0, &["validate", "FILE"])
            .err
    };
    for (keys, reason) in [
        ("policy.restart.when = 'failure'", "always restarts"),
        ("policy.restart.attempts = 5", "always restarts"),
        ("policy.hooks.pre_start.command = 'true'", "runs no hooks"),
        ("boot.hostname = 'mail'", "sets the host name"),
        ("policy.probes.readiness = { http = '/', statuses = 401 }", "readiness probe"),
    ] {
        let text = warnings(keys);
        assert!(
            text.contains("`web` stays on bare Pods") && text.contains(reason),
            "{keys}: {text}"
        );
    }

    let of_init = "policy.probes.startup = { http = '/', statuses = '200-499' }\n\
                   policy.probes.readiness.tcp = 'http'";
    assert!(!warnings(of_init).contains("bare Pods"));
}

#[test]
fn the_databases_of_init_are_valid_and_heal() {
    let world = world(&format!("[group.web]\n{POD}\n"));
    world.expect(0, &["init", "--with", "postgres", "--with", "mariadb", "--with", "redis"]);

    let done = world.expect(0, &["validate", "FILE"]);
    assert!(done.out.contains("groups: 4") && done.err.is_empty(), "{done:?}");
}

/// A run whose kubeconfig names `server`.
fn world_at(server: SocketAddr, rest: &str) -> World {
    let world = world(&format!("kubeconfig = 'kubeconfig'\n{rest}"));
    let config = json!({
        "current-context": "it",
        "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
        "clusters": [{"name": "it", "cluster": {"server": format!("https://{server}")}}],
        "users": [{"name": "it", "user": {}}],
    });
    std::fs::write(world.dir().join("kubeconfig"), config.to_string()).unwrap();
    world
}

#[test]
fn the_supply_policy_covers_init_containers() {
    let pinned = format!("app@sha256:{}", "0".repeat(64));
    let file = |init: &str| {
        format!(
            "[supply]\nimages = 'digests'\n[group.web]\nprovider = 'k8s'\nshape.image = '{pinned}'\n\
             kubernetes.spec.initContainers = [{{ name = 'first', image = '{init}' }}]\n"
        )
    };
    let unused = TcpListener::bind("127.0.0.1:0").unwrap();
    let world = |init: &str| world_at(unused.local_addr().unwrap(), &file(init));
    let refused = world("setup:1").expect(71, &["supply", "verify"]).out;
    assert!(refused.contains("web: refused: setup:1"), "{refused}");
    world(&format!("setup-{pinned}")).expect(0, &["supply", "verify"]);
}

#[test]
fn a_proxy_is_used_unless_no_proxy_names_the_server() {
    let [server, proxy] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let address = server.local_addr().unwrap();
    let mut world = world_at(address, &format!("[group.web]\n{POD}\n"));
    for (exempt, reached) in [("127.0.0.1", &server), ("localhost", &proxy)] {
        let address = format!("HTTPS_PROXY=http://{}", proxy.local_addr().unwrap());
        world.run_under(vec!["env".to_owned(), address, format!("NO_PROXY={exempt}")]);
        let mut plan = world.spawn("plan", &["plan"]);
        reached.set_nonblocking(true).unwrap();
        until_true("the request arrives", || reached.accept().is_ok());
        plan.kill().unwrap();
        plan.wait().unwrap();
    }
}
