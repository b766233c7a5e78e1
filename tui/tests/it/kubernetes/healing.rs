//! Pods that Kubernetes heals, the driver's view of them, and edits of the run's objects.

use std::fs;

use serde_json::{Value, json};

use super::support::{Cluster, POD, fetch, in_cluster, until_shown, world, write};
use crate::support::world::{until, until_true};

/// A web server that exits with 3 once `/tmp/crash` exists.
pub(super) fn site(page: &str, keys: &str) -> String {
    let has_probe = keys.contains("probes.readiness");
    let probe =
        if has_probe { "" } else { "policy.probes.readiness = { tcp = 'http', interval = '1s' }" };
    format!(
        r#"lock_images = false
list_interval = "2s"
[service.web]
domains = ["shop.test"]
tls = false
[group.web]
{POD}
boot.ports = {{ http = 8080 }}
boot.command = ["sh", "-c", "echo {page} >/tmp/index.html; httpd -p 8080 -h /tmp; until [ -e /tmp/crash ]; do sleep 0.2; done; killall httpd; echo last words; exit 3"]
boot.stop_grace = "1s"
policy.update = {{ observation = "0s", on_failure = "rollback" }}
{probe}
{keys}
"#
    )
}

pub(super) const READINESS: &str = "policy.probes.readiness = { http = '/', interval = '1s' }";

pub(super) fn service(cluster: &Cluster) -> String {
    cluster.kubectl("get service it-web -o jsonpath={.spec.clusterIP}:{.spec.ports[0].port}")
}

pub(super) fn name(pod: &Value) -> &str {
    pod["metadata"]["name"].as_str().unwrap()
}

pub(super) fn is_ready(pod: &Value) -> bool {
    pod["status"]["containerStatuses"][0]["ready"] == true
}

/// Evicts the Pod of `web-0`, and waits until another one is ready.
pub(super) fn evict(cluster: &Cluster) {
    let old = cluster.pod("web-0");
    let eviction =
        json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name(&old)}});
    let path = format!("/api/v1/namespaces/{}/pods/{}/eviction", cluster.namespace, name(&old));
    cluster.feed(&format!("create --raw {path} -f -"), &eviction.to_string());

    until_true("the set has replaced the Pod", || {
        let new = cluster.pod("web-0");
        new["metadata"]["uid"] != old["metadata"]["uid"] && is_ready(&new)
    });
}

pub(super) fn renew_credentials(cluster: &Cluster) {
    cluster.kubectl("create serviceaccount levelhead");
    let (token, path) =
        (cluster.kubectl("create token levelhead"), std::env::var("KUBECONFIG").unwrap());
    let config = fs::read_to_string(&path).unwrap();
    let (start, _old) = config.split_once("token: ").unwrap();
    fs::write(path, format!("{start}token: {}}}}}]\n", token.trim())).unwrap();
}

fn crash(cluster: &Cluster) {
    cluster.kubectl(&format!("exec {} -- touch /tmp/crash", name(&cluster.pod("web-0"))));
}

#[test]
fn a_node_heals_without_a_driver_which_later_counts_the_restarts() {
    in_cluster(|cluster| {
        let mut world = world(&site("blue", READINESS));
        world.expect(0, &["up", "--yes"]);
        let (address, first) = (service(cluster), cluster.pod("web-0"));
        assert_eq!(first["spec"]["containers"][0]["readinessProbe"]["httpGet"]["port"], 8080);

        evict(cluster);
        crash(cluster);
        until_true("the kubelet has restarted it", || {
            let pod = cluster.pod("web-0");
            pod["status"]["containerStatuses"][0]["restartCount"] == 1 && is_ready(&pod)
        });
        assert_eq!(until("the site serves", || fetch(&address)), "blue");

        // The cluster has no DNS server, which would answer for `web-0` from this.
        let healed = cluster.pod("web-0");
        let slices =
            "get endpointslices -l kubernetes.io/service-name=web-0 -o jsonpath={..addresses[0]}";
        until_true("the slot's name leads to it", || {
            healed["status"]["podIP"] == cluster.kubectl(slices)
        });

        world.drive();
        until_shown(&world, &["events"], "its cluster restarted it 2 times");
        assert_eq!(cluster.pod("web-0")["metadata"]["uid"], healed["metadata"]["uid"]);

        // A driver leaves an eviction to the set, and replaces a node that crashes under its watch.
        evict(cluster);
        until_shown(&world, &["events"], "its cluster restarted it once");
        assert_eq!(name(&cluster.pod("web-0")), name(&first));
        crash(cluster);
        until_shown(&world, &["events"], "exited with status 3");
        until_shown(&world, &["logs", "web-0", "--previous"], "last words");
        world.until_state("converged");

        // The old Pod keeps its probes, and so serves while a wrong one is rolled back.
        let serving = cluster.pod("web-0")["metadata"]["uid"].clone();
        let wrong = "policy.probes.liveness = { http = '/typo', interval = '1s' }";
        write(&world, &site("blue", &format!("{READINESS}\n{wrong}")));
        world.expect(72, &["up", "--yes"]);
        until_true("the new Pod is gone", || cluster.objects("pods").len() == 1);
        assert_eq!(cluster.pod("web-0")["metadata"]["uid"], serving);

        write(&world, &site("green; touch /tmp/crash; echo", READINESS));
        world.expect(72, &["up", "--yes"]);
        assert_eq!(fetch(&address).as_deref(), Some("blue"));

        world.expect(0, &["stop", "web", "--yes"]);
        assert!(cluster.objects("pods,statefulsets").is_empty());
        world.expect(0, &["down", "--yes"]);
        cluster.until_empty();
    });
}

#[test]
fn edits_of_our_fields_are_undone_and_those_of_others_stay() {
    in_cluster(|cluster| {
        let mut world = world(&site("blue", READINESS));
        world.drive();
        world.expect(0, &["up", "--yes"]);
        let pod = cluster.pod("web-0")["metadata"]["uid"].clone();

        write(&world, &site("blue", &format!("{READINESS}\nkubernetes.disruption_budget = 1")));
        world.expect(0, &["up", "--yes"]);
        until_true("the budget exists", || cluster.objects("pdb").len() == 1);

        let set = format!("statefulset {}", name(&cluster.objects("statefulsets")[0]));
        let image = json!({"containers": [{"name": "node", "image": "other"}], "priorityClassName": "theirs"});
        let selector = json!({"selector": {"app": "other"}});
        let edits = [
            (
                "service it-web",
                json!({"selector": {"app": "other"}, "sessionAffinity": "ClientIP"}),
            ),
            ("service it-default-k8s", selector.clone()),
            ("service web-0", selector),
            ("ingress it-web", json!({"rules": [{"host": "other.test"}]})),
            ("pdb it-web", json!({"minAvailable": 7})),
            (&set, json!({"template": {"spec": image}})),
        ];
        for (object, spec) in &edits {
            cluster.kubectl(&format!("patch {object} -p {}", json!({"spec": spec})));
        }

        let specs = || {
            let all = cluster.objects("services,ingresses,pdb,statefulsets");
            all.iter().map(|object| object["spec"].to_string()).collect::<String>()
        };
        until_true("the edits are undone", || {
            let specs = specs();
            !specs.contains("\"other") && !specs.contains("\"minAvailable\":7")
        });
        assert!(specs().contains("theirs") && specs().contains("\"sessionAffinity\":\"ClientIP\""));
        assert_eq!(until("the site serves", || fetch(&service(cluster))), "blue");
        assert_eq!(cluster.pod("web-0")["metadata"]["uid"], pod);

        cluster.kubectl(r#"patch service it-web -p {"spec":{"selector":{"app":"other"}}}"#);
        world.expect(0, &["up", "--yes"]);
        assert!(!specs().contains("\"other"));

        cluster.kubectl(&format!("delete {set}"));
        until_true("the set is back", || cluster.objects("statefulsets").len() == 1);
        assert_eq!(cluster.pod("web-0")["metadata"]["uid"], pod);
        evict(cluster);

        cluster.kubectl("delete serviceaccount levelhead");
        until_shown(&world, &["status"], "is incomplete: the cluster rejects the credentials");
        renew_credentials(cluster);
        world.expect(0, &["down", "--yes"]);
    });
}

#[test]
fn a_set_that_is_scaled_by_hand_gives_its_volume_no_second_writer() {
    in_cluster(|cluster| {
        cluster.add_disk("data");
        let mut world = world(&format!(
            "lock_images = false\nlist_interval = '2s'\n[volume.data]\nname = 'data'\n\
             [group.web]\n{POD}\nboot.volumes = ['data:/data']\nboot.stop_grace = '1s'\n\
             boot.command = ['sh', '-ec', 'echo started >>/data/log; exec sleep 6000']"
        ));
        world.expect(0, &["up", "--yes"]);
        let set = || cluster.objects("statefulsets").remove(0);
        until_true("the set has adopted its Pod", || set()["status"]["readyReplicas"] == 1);

        cluster.kubectl(&format!("scale statefulset {} --replicas=2", name(&set())));
        until_true("the controller has acted", || set()["status"]["observedGeneration"] == 2);
        assert_eq!(cluster.objects("pods").len(), 1);

        evict(cluster);
        until_true("the controller has acted again", || set()["status"]["readyReplicas"] == 1);
        assert_eq!(cluster.objects("pods").len(), 1);

        world.drive();
        until_true("the set is repaired", || set()["spec"]["replicas"] == 1);
        until_shown(&world, &["exec", "web", "--", "wc", "-l", "/data/log"], "2 /data/log");

        world.expect(0, &["down", "--volumes", "--yes"]);
        cluster.until_empty();
    });
}

#[test]
fn a_pod_is_ready_with_its_gate_its_corrected_probe_and_the_clusters_secret() {
    in_cluster(|cluster| {
        cluster.kubectl("create secret generic theirs --from-literal=PASSWORD=blue");
        let file = |path: &str| {
            let keys = format!(
                "policy.probes.readiness = {{ http = '{path}', interval = '1s' }}\n\
                 kubernetes.spec.readinessGates = [{{ conditionType = 'example.com/balancer' }}]\n\
                 kubernetes.spec.containers = [{{ name = 'node', envFrom = [{{ secretRef.name = 'theirs' }}] }}]\n\
                 [group.report]\n{POD}\nkind = 'job'\nboot.command = 'true'\nboot.stop_grace = '1s'\n\
                 kubernetes.spec.containers = [{{ name = 'proxy', image = 'localhost/bb:1' }}]"
            );
            site("$PASSWORD", &keys)
        };
        let mut world = world(&file("/typo"));
        world.drive();
        until_shown(&world, &["status"], "status 404");
        until_true("the job's sidecar has ended", || {
            cluster.pod("report-0")["status"]["phase"] == "Failed"
        });

        write(&world, &file("/"));
        world.expect(0, &["up", "--yes", "--detach"]);
        until_shown(&world, &["status"], "example.com/balancer");
        let pod = cluster.pod("web-0");
        assert_eq!(pod["metadata"]["labels"]["levelhead/serving"], "true");

        let open =
            json!({"status": {"conditions": [{"type": "example.com/balancer", "status": "True"}]}});
        cluster.kubectl(&format!("patch pod {} --subresource=status -p {open}", name(&pod)));
        world.until_state("converged");
        assert_eq!(until("the site serves", || fetch(&service(cluster))), "blue");

        world.expect(0, &["down", "--yes"]);
        cluster.until_empty();
    });
}

#[test]
fn a_second_run_lists_its_nodes_by_names_that_lead_to_them() {
    in_cluster(|cluster| {
        let file = format!(
            "lock_images = false\n[group.db]\n{POD}\nboot.ports = {{ sql = 5432 }}\n\
             boot.env.PEERS = '{{nodes:db}}'\nboot.command = 'sleep 6000'\nboot.stop_grace = '1s'\n"
        );
        let first = world(&file);
        let second = world(&file);
        second.write_raw(&fs::read_to_string(second.file()).unwrap().replace("\"it\"", "\"two\""));

        for (run, peers) in [(&first, "db-0:5432"), (&second, "db-0.two-default-k8s:5432")] {
            run.expect(0, &["up", "--yes"]);
            let printed = run.expect(0, &["exec", "db", "--", "sh", "-c", "echo $PEERS"]).out;
            assert_eq!(printed.trim(), peers);
        }

        // The cluster has no DNS server, which would answer for the full name from this.
        let slices = "get endpointslices -l kubernetes.io/service-name=two-default-k8s";
        until_true("the network's Service names the Pod", || {
            cluster.kubectl(&format!("{slices} -o jsonpath={{..hostname}}")) == "db-0"
        });
        second.expect(0, &["down", "--yes"]);
        first.expect(0, &["down", "--yes"]);
    });
}

#[test]
fn up_waits_for_the_successor_of_a_deleted_pod() {
    in_cluster(|cluster| {
        let patient = "policy.probes.readiness = { http = '/', interval = '2s', failures = 30 }";
        for probe in ["", patient] {
            let mut world = world(&site("blue", probe));
            world.drive();
            world.expect(0, &["up", "--yes"]);
            let old = cluster.pod("web-0");

            cluster.kubectl(&format!("delete pod {} --wait=false", name(&old)));
            world.expect(0, &["up", "--yes"]);
            let new = cluster.pod("web-0");
            assert!(new["metadata"]["uid"] != old["metadata"]["uid"] && is_ready(&new), "{new}");

            world.expect(0, &["down", "--yes"]);
            cluster.until_empty();
        }
    });
}
