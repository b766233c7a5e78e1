//! Faults of the cluster itself, and a driver inside it. `cargo xtask kubernetes` runs these slow
//! tests.

use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};

use super::support::{
    Cluster, POD, alone_in_cluster, fetch, in_cluster, signal, until_shown, world, write,
};
use crate::support::world::{until, until_true};

const DRIVER: &str = include_str!("../../../../examples/kubernetes/driver.yaml");

fn servers(count: u32, page: &str) -> String {
    format!(
        r#"[service.web]
[group.web]
{POD}
count = {count}
boot.command = ["sh", "-c", "echo {page} > /tmp/index.html; exec httpd -f -p {{port}} -h /tmp"]
boot.ports = ["http"]
policy.probes.readiness = {{ http = "/", interval = "1s" }}
policy.probes.liveness = {{ http = "/", interval = "3s", timeout = "3s", failures = 3 }}
"#
    )
}

fn uid(cluster: &Cluster, slot: &str) -> Value {
    cluster.pod(slot)["metadata"]["uid"].clone()
}

fn service_address(cluster: &Cluster, name: &str) -> String {
    cluster.kubectl(&format!(
        "get service {name} -o jsonpath={{.spec.clusterIP}}:{{.spec.ports[0].port}}"
    ))
}

#[test]
fn a_restarted_api_server_costs_no_pod() {
    alone_in_cluster(|cluster| {
        let mut world = world(&format!("list_interval = \"1h\"\n{}", servers(2, "blue")));
        world.drive();
        world.expect(0, &["up", "--yes"]);
        let kept = uid(cluster, "web-0");
        signal("kube-apiserver", "KILL");
        write(&world, &format!("list_interval = \"1h\"\n{}", servers(3, "blue")));
        until_shown(&world, &["status"], "3 of 3");

        // Only the watch can report this before the next listing. The command may end with its container.
        let name = cluster.pod("web-1")["metadata"]["name"].as_str().unwrap().to_owned();
        let _has_returned = cluster.succeeds(&format!("exec {name} -- killall -KILL httpd"));
        until_shown(&world, &["events"], "was killed by signal 9");
        world.expect(0, &["up", "--yes"]);
        assert_eq!((uid(cluster, "web-0"), cluster.objects("pods").len()), (kept, 3));
        world.expect(0, &["down", "--yes"]);
        cluster.until_empty();
    });
}

/// One of the cluster's programs, which is stopped until this is dropped.
struct Frozen(&'static str);

impl Frozen {
    fn new(program: &'static str) -> Self {
        signal(program, "STOP");
        Self(program)
    }
}

impl Drop for Frozen {
    fn drop(&mut self) {
        signal(self.0, "CONT");
    }
}

#[test]
fn a_bare_pod_is_not_ready_until_it_is_among_the_endpoints() {
    alone_in_cluster(|cluster| {
        let keys = "boot.hostname = 'web'\npolicy.update = { max_surge = 1, observation = '0s' }\n";
        let mut world = world(&format!("{}{keys}", servers(1, "blue")));

        // A Pod needs the account and the certificate that the controllers give a namespace.
        until_true("the namespace is complete", || {
            cluster.succeeds("get serviceaccount/default configmap/kube-root-ca.crt")
        });
        let frozen = Frozen::new("kube-controller-manager");
        world.drive();
        until_shown(&world, &["status"], "not among the endpoints of `web`");
        assert_eq!(world.status()["ready"], 0);

        drop(frozen);
        world.expect(0, &["up", "--yes"]);
        let address = service_address(cluster, "it-web");
        until("the Service answers", || fetch(&address));

        // The cluster's proxies keep the endpoints that they have.
        let frozen = Frozen::new("kube-controller-manager");
        write(&world, &format!("{}{keys}", servers(1, "green")));
        world.expect(75, &["up", "--yes", "--timeout", "30s"]);
        until_shown(&world, &["status"], "not among the endpoints of `web`");
        assert_eq!(fetch(&address).as_deref(), Some("blue"));

        drop(frozen);
        world.expect(0, &["up", "--yes"]);
        assert_eq!(fetch(&address).as_deref(), Some("green"));
        world.expect(0, &["down", "--yes"]);
    });
}

#[test]
fn a_service_that_is_added_to_ready_pods_waits_for_its_endpoints() {
    alone_in_cluster(|cluster| {
        let file = format!("{}boot.hostname = 'web'\n", servers(1, "blue"));
        let world = world(&file.replace("[service.web]\n", ""));
        world.expect(0, &["up", "--yes"]);

        let frozen = Frozen::new("kube-controller-manager");
        write(&world, &file);
        world.expect(75, &["up", "--yes", "--timeout", "10s"]);

        drop(frozen);
        world.expect(0, &["up", "--yes"]);
        let address = service_address(cluster, "it-web");
        assert_eq!(until("the Service answers", || fetch(&address)), "blue");

        // Nor is a Service whole that has lost them.
        let frozen = Frozen::new("kube-controller-manager");
        cluster.kubectl("delete endpointslices -l kubernetes.io/service-name=it-web");
        until_shown(&world, &["status"], "is incomplete: its Service has no ready endpoints");
        world.expect(75, &["up", "--yes", "--timeout", "15s"]);
        drop(frozen);
        world.expect(0, &["up", "--yes"]);
        world.expect(0, &["down", "--yes"]);
        cluster.until_empty();
    });
}

#[test]
fn a_frozen_kubelet_keeps_its_pods_unless_forced() {
    alone_in_cluster(|cluster| {
        let group = format!("{}boot.stop_grace = \"1s\"\n", servers(2, "blue"));
        let mut world = world(&group);
        world.drive();
        world.expect(0, &["up", "--yes"]);
        let before = [uid(cluster, "web-0"), uid(cluster, "web-1")];
        let frozen = Frozen::new("kubelet");
        world.run(&["restart", "web-1", "--yes", "--timeout", "2s"]);
        until_shown(&world, &["status"], "node n1 has not confirmed its end");
        until_shown(&world, &["status"], "node n1 does not report");
        assert_eq!([uid(cluster, "web-0"), uid(cluster, "web-1")], before);

        world.stop_drivers();
        write(&world, &format!("force_delete_after = \"1s\"\n{group}"));
        world.drive();
        until_true("the pod is force-deleted", || uid(cluster, "web-1") != before[1]);
        drop(frozen);
        until_shown(&world, &["status"], "2 of 2");
        assert_eq!(uid(cluster, "web-0"), before[0]);
        world.expect(0, &["down", "--yes"]);
        cluster.until_empty();
    });
}

#[test]
fn another_namespace_is_not_believed() {
    in_cluster(|cluster| {
        let world = world(&servers(1, "blue"));
        world.expect(0, &["up", "--yes"]);
        let other = format!("{}-other", cluster.namespace);
        cluster.kubectl(&format!("create namespace {other}"));
        let account = format!("--serviceaccount {}:levelhead", cluster.namespace);
        cluster.kubectl(&format!(
            "create rolebinding levelhead -n {other} --clusterrole admin {account}"
        ));
        write(&world, &format!("namespace = \"{other}\"\n{}", servers(1, "blue")));
        let done = world.run(&["down", "--yes", "--timeout", "20s"]);
        assert!(done.code != 0 && done.err.contains(&format!("namespace {other}")), "{done:?}");
        assert_eq!(cluster.objects("pods").len(), 1);
        write(&world, &servers(1, "blue"));
        world.expect(0, &["down", "--yes"]);
        cluster.until_empty();
    });
}

#[test]
fn a_rolling_update_drops_no_request() {
    in_cluster(|cluster| {
        let file = |page| format!("port_forward = false\n{}", servers(2, page));
        let world = world(&file("blue"));
        world.expect(0, &["up", "--yes"]);
        let local = world.expect(0, &["port", "web"]).out.trim().to_owned();
        let (addresses, is_done) =
            ([local, service_address(cluster, "it-web")], AtomicBool::new(false));
        until("the Service answers", || fetch(&addresses[1]));
        write(&world, &file("green"));
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while !is_done.load(Ordering::SeqCst) {
                    for it in &addresses {
                        assert!(fetch(it).is_some(), "{it}");
                    }
                }
            });
            let done = world.run(&["up", "--yes"]);
            is_done.store(true, Ordering::SeqCst);
            assert_eq!(done.code, 0, "{done:?}");
        });
        for it in &addresses {
            assert_eq!(fetch(it).as_deref(), Some("green"));
        }
        world.expect(0, &["down", "--yes"]);
    });
}

#[test]
fn the_driver_manifest_runs_in_the_cluster() {
    in_cluster(|cluster| {
        let world = world(&servers(1, "blue"));
        cluster.add_disk("levelhead-state");
        cluster
            .kubectl(&format!("create configmap levelhead --from-file {}", world.file().display()));
        // In place of an image, the pod gets this binary and its libraries from the machine.
        let program = (env!("CARGO_BIN_EXE_levelhead"), "/bin/levelhead");
        let paths = [program, ("/lib", "/lib"), ("/lib64", "/lib64")].into_iter().enumerate();
        let (volumes, mounts): (Vec<_>, Vec<_>) = paths
            .map(|(n, (from, to))| {
                let name = format!("host{n}");
                (
                    json!({"name": name, "hostPath": {"path": from}}),
                    json!({"name": name, "mountPath": to}),
                )
            })
            .unzip();
        // A `hostPath` disk belongs to root, whatever `fsGroup` says.
        let container =
            json!({"name": "driver", "image": "localhost/bb:1", "volumeMounts": mounts});
        let as_root = json!({"runAsUser": 0, "runAsNonRoot": false});
        let pod =
            json!({"volumes": volumes, "containers": [container], "securityContext": as_root});
        cluster.feed("create -f -", DRIVER);
        cluster.kubectl(&format!(
            "patch deployment levelhead -p {}",
            json!({"spec": {"template": {"spec": pod}}})
        ));
        until_true("the pod serves", || {
            cluster.pod("web-0")["metadata"]["labels"]["levelhead/serving"] == "true"
        });
        let (address, first) = (service_address(cluster, "it-web"), uid(cluster, "web-0"));
        assert_eq!(until("the Service answers", || fetch(&address)), "blue");

        cluster.kubectl("rollout restart deployment levelhead");
        cluster.kubectl("rollout status deployment levelhead");
        let inside = |words: &str| {
            cluster.kubectl(&format!("exec deployment/levelhead -- levelhead {words}"))
        };
        inside("wait");
        assert_eq!((uid(cluster, "web-0"), fetch(&address).as_deref()), (first, Some("blue")));
        inside("down --yes");
        cluster.until_empty();
    });
}
