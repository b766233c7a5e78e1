//! One run that uses volumes, secrets, hooks, probes, services and the daily verbs.

use std::{fs, os::unix::fs::PermissionsExt as _};

use serde_json::json;

use super::support::{Cluster, POD, fetch, in_cluster, until_shown, world, write};
use crate::support::world::{World, node, until, until_true};

const SECRET: &str = "s3cret-of-the-test";

/// `service` has the keys of the service `web`.
fn file(service: &str) -> String {
    format!(
        r#"volume_sizes.site = "2Gi"
copy_image = "localhost/bb:1"
[volume.site]
[service.web]
{service}
[group.web]
{POD}
shape.memory = "64M"
boot.command = ["sh", "-c", 'trap "echo bye; exit" TERM; echo "up $0 $1"; httpd -p {{port}} -h /site; sleep 999 & wait', '$$(TOKEN)', "{{secret:TOKEN}}"]
boot.ports = ["http"]
boot.volumes = ["site:/site"]
boot.secret_env.TOKEN = "file:token"
boot.secret_files."/run/token" = "file:token"
boot.verify = [{{ command = ["test", "-s", "/run/token"] }}]
policy.hooks.pre_start.command = ["sh", "-c", "echo start >> /site/index.html"]
policy.hooks.post_start.command = ["sh", "-c", "until wget -qO- localhost:{{port}}; do sleep 1; done"]
policy.probes.readiness = {{ http = "/", interval = "2s" }}
policy.probes.liveness = {{ exec = ["test", "-n", "{{secret:TOKEN}}"], interval = "10s", timeout = "10s" }}
[group.client]
{POD}
kind = "job"
after.web = "ready"
boot.command = ["sh", "-c", "until timeout 2 wget -qO- {{service:web}}; do sleep 1; done"]
"#
    )
}

#[test]
fn a_stack_runs_as_on_other_providers() {
    in_cluster(|cluster| {
        let mut world = world(&file(""));
        fs::write(world.dir().join("token"), SECRET).unwrap();
        fs::set_permissions(world.dir().join("token"), fs::Permissions::from_mode(0o600)).unwrap();
        cluster.add_disk(&format!("site-{:.8}", world.uuid()));
        world.drive();
        until_shown(&world, &["logs", "client"], "start");
        let pod = cluster.pod("web-0");
        assert!(!pod.to_string().contains(SECRET));
        assert_eq!(pod["spec"]["containers"][0]["resources"]["limits"]["memory"], "64Mi");
        assert_eq!(cluster.objects("pvc")[0]["spec"]["resources"]["requests"]["storage"], "2Gi");
        let logs = world.expect(0, &["logs", "web-0"]).out;
        assert!(logs.contains("up $(TOKEN) [redacted]"), "{logs}");
        let local = world.expect(0, &["port", "web"]).out;
        assert_eq!(fetch(local.trim()).as_deref(), Some("start"));

        commands_run_in_the_pod(&world);
        usage_needs_the_metrics_api(cluster, &world);
        domains_are_an_ingress(cluster, &world);
        assert_eq!(cluster.pod("web-0")["metadata"]["uid"], pod["metadata"]["uid"]);

        world.expect(0, &["stop", "web", "--yes"]);
        assert!(cluster.pod("web-0").is_null());
        assert!(world.expect(0, &["logs", "web-0"]).out.contains("bye"));
        world.expect(0, &["volume", "backup", "site", "site.tar"]);
        world.expect(0, &["volume", "restore", "site", "site.tar", "--yes"]);
        world.expect(0, &["start", "web", "--yes"]);
        assert_eq!(cluster.pod("web-0")["metadata"]["name"], pod["metadata"]["name"]);
        assert_eq!(until("the service answers", || fetch(local.trim())), "start\nstart");

        world.stop_drivers();
        world.expect(0, &["down", "--yes"]);
        until_true("only the claim is left", || {
            cluster.objects("pods,secrets,services,ingresses,pvc").len() == 1
        });
        assert!(world.expect(0, &["volume", "list"]).out.contains("site"));
        world.expect(0, &["down", "--volumes", "--yes"]);
        cluster.until_empty();
    });
}

/// It leaves an Ingress for `down` to delete. No controller serves it in this cluster.
fn domains_are_an_ingress(cluster: &Cluster, world: &World) {
    let apply = |service: &str| {
        write(world, &file(service));
        world.expect(0, &["up", "--yes"]);
        cluster.objects("ingresses").pop()
    };
    let rule = |host, path| {
        let backend = json!({"service": {"name": "it-web", "port": {"name": "service"}}});
        let paths = json!([{"path": path, "pathType": "Prefix", "backend": backend}]);
        json!({"host": host, "http": {"paths": paths}})
    };
    let own = "ingress = { class = 'edge', annotations = { 'cert-manager.io/issuer' = 'shop' } }";
    let made = apply(&format!("domains = ['a.test', 'b.test']\n{own}")).unwrap();
    let tls = json!([{"hosts": ["a.test", "b.test"], "secretName": "it-web-tls"}]);
    assert_eq!(
        made["spec"],
        json!({"rules": [rule("a.test", "/"), rule("b.test", "/")], "tls": tls, "ingressClassName": "edge"})
    );
    assert_eq!(made["metadata"]["annotations"]["kubernetes.io/tls-acme"], "true");
    assert_eq!(made["metadata"]["annotations"]["cert-manager.io/issuer"], "shop");

    let changed = apply("domains = ['c.test']\npath = '/api'\ntls = false").unwrap();
    assert_eq!(changed["spec"], json!({"rules": [rule("c.test", "/api")]}));
    assert_eq!(changed["metadata"]["uid"], made["metadata"]["uid"]);
    assert!(changed["metadata"]["annotations"].is_null(), "{changed}");

    write(world, &file("domains = ['c.test']\nsticky = true"));
    let refused = world.run(&["plan"]);
    assert!(refused.err.contains("`ingress.annotations`"), "{refused:?}");

    assert_eq!(apply(""), None);
    assert!(apply("domains = ['d.test']").is_some());
    cluster.kubectl("delete ingresses --all");
    until("a deleted Ingress is created again", || cluster.objects("ingresses").pop());
}

fn commands_run_in_the_pod(world: &World) {
    let script = format!("test $TOKEN = {SECRET} && echo \"$0\"; echo oops >&2; exit 7");
    let done = world.expect(7, &["exec", "web-0", "--", "sh", "-c", &script, "it's $HOME"]);
    assert_eq!((done.out.as_str(), done.err.as_str()), ("it's $HOME\n", "oops\n"));
    world.expect(127, &["exec", "web-0", "--", "missing"]);
    let mut count = world.command(&["exec", "web-0", "--", "wc", "-c"]);
    let counted = count.stdin(fs::File::open(world.dir().join("token")).unwrap()).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&counted.stdout).trim(), SECRET.len().to_string());
}

/// The cluster has no metrics-server, so a custom resource serves the same API.
fn usage_needs_the_metrics_api(cluster: &Cluster, world: &World) {
    // The definition belongs to the whole cluster, so it outlasts a run of this test that has failed.
    cluster.kubectl("delete crd pods.metrics.k8s.io --ignore-not-found");
    until_shown(world, &["top", "--json"], "install metrics-server");

    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    let api = json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "pods.metrics.k8s.io", "annotations": {"api-approved.kubernetes.io": "unapproved"}},
        "spec": {
            "group": "metrics.k8s.io",
            "scope": "Namespaced",
            "names": {"plural": "pods", "kind": "PodMetrics"},
            "versions": [{"name": "v1beta1", "served": true, "storage": true, "schema": schema}],
        },
    });
    cluster.feed("create -f -", &api.to_string());
    // `kubectl wait` fails while a definition has no conditions yet, and the API serves it later still.
    let path = format!("/apis/metrics.k8s.io/v1beta1/namespaces/{}/pods", cluster.namespace);
    until_true("the API is served", || cluster.succeeds(&format!("get --raw {path}")));

    let pod = &cluster.pod("web-0")["metadata"];
    let metrics = json!({
        "apiVersion": "metrics.k8s.io/v1beta1",
        "kind": "PodMetrics",
        "metadata": {"name": pod["name"], "labels": pod["labels"]},
        "containers": [{"name": "node", "usage": {"cpu": "250000000n", "memory": "2048Ki"}}],
    });
    cluster.feed(&format!("create --raw {path} -f -"), &metrics.to_string());
    let usage = until("`top` has the usage", || {
        let usage = world.json(&["top"]);
        (node(&usage, "web-0")["memory_bytes"] == 2_097_152).then_some(usage)
    });
    cluster.kubectl("delete crd pods.metrics.k8s.io");

    let node = node(&usage, "web-0");
    assert!((node["cpu_percent"].as_f64().unwrap() - 25.0).abs() < 0.5, "{usage}");
}
