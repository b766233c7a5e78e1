//! When a Pod without a set gets traffic, and when its node is ready.

use serde_json::json;

use super::{
    healing::{READINESS, name, service, site},
    support::{Cluster, POD, fetch, in_cluster, until_shown, world, write},
};
use crate::{
    docker::agent::static_binary,
    support::world::{until, until_true},
};

const GATE: &str = "kubernetes.spec.readinessGates = [{ conditionType = 'example.com/balancer' }]";

/// The names of the Pods that the Service selects, whether they are ready or not.
fn selected(cluster: &Cluster) -> String {
    let slices = "get endpointslices -l kubernetes.io/service-name=it-web";
    cluster.kubectl(&format!("{slices} -o jsonpath={{..targetRef.name}}"))
}

fn until_selected(cluster: &Cluster) -> String {
    until("it is selected", || Some(selected(cluster)).filter(|pod| !pod.is_empty()))
}

fn set_gate(cluster: &Cluster, pod: &str, status: &str) {
    let gate = json!({"type": "example.com/balancer", "status": status});
    let patch = json!({"status": {"conditions": [gate]}});
    cluster.kubectl(&format!("patch pod {pod} --subresource=status -p {patch}"));
}

#[test]
fn a_service_selects_a_pod_that_waits_for_its_gate_while_its_probe_passes() {
    in_cluster(|cluster| {
        let mut world =
            world(&site("blue", &format!("{READINESS}\nboot.hostname = 'web'\n{GATE}")));
        world.drive();
        let pod = until_selected(cluster);

        // The program fails before its node has ever been ready, and then the gate opens.
        cluster.kubectl(&format!("exec {pod} -- mv /tmp/index.html /tmp/away"));
        until_true("it is no longer selected", || selected(cluster).is_empty());
        cluster.kubectl(&format!("exec {pod} -- mv /tmp/away /tmp/index.html"));

        // Like a load balancer, this opens the gate only for one of the Service's endpoints.
        let open_gate = || {
            set_gate(cluster, &until_selected(cluster), "True");
            world.until_state("converged");
        };
        open_gate();
        set_gate(cluster, &pod, "False");
        until_true("it is not ready", || world.status()["ready"] == 0);
        open_gate();
        assert_eq!(until("the site serves", || fetch(&service(cluster))), "blue");

        cluster.kubectl(&format!("exec {pod} -- killall httpd"));
        until_true("it gets no traffic", || selected(cluster).is_empty());
        world.expect(0, &["down", "--yes"]);
    });
}

#[test]
fn a_pod_gets_no_traffic_before_its_hook_ends_and_its_probe_has_passed_often_enough() {
    in_cluster(|cluster| {
        // The probes count their runs. Without `/tmp/well`, every third readiness probe times out,
        // so the next one is due before the driver has counted that failure.
        let keys = r#"
policy.hooks.post_start.command = ["sh", "-c", "until [ -e /dev/shm/go ]; do sleep 0.2; done"]
policy.probes.liveness = { exec = ["sh", "-c", "echo >>/tmp/ticks"], interval = "1s" }
[group.web.policy.probes.readiness]
exec = ["sh", "-c", "echo >>/tmp/tries; [ -e /tmp/well ] || [ $(($(wc -l </tmp/tries) % 3)) != 0 ] || sleep 60"]
interval = "1s"
successes = 3
"#;
        let mut world = world(&site("blue", keys));
        world.drive();
        let pod = until("it has a Pod", || Some(cluster.pod("web-0")).filter(|pod| !pod.is_null()));
        let pod = name(&pod);

        let stays_closed_until = |file: &str, lines: usize| {
            until_true("the probe has run", || {
                assert_eq!(selected(cluster), "");
                let has_run = cluster.succeeds(&format!("exec {pod} -- test -e {file}"));
                has_run && cluster.kubectl(&format!("exec {pod} -- cat {file}")).len() >= lines
            });
        };
        cluster.kubectl(&format!("wait --for=condition=Ready pod/{pod}"));
        cluster.kubectl(&format!("exec {pod} -- touch /tmp/well"));
        stays_closed_until("/tmp/ticks", 6);

        cluster.kubectl(&format!("exec {pod} -- rm /tmp/well"));
        cluster.kubectl(&format!("exec {pod} -- touch /dev/shm/go"));
        stays_closed_until("/tmp/tries", 7);

        cluster.kubectl(&format!("exec {pod} -- touch /tmp/well"));
        world.until_state("converged");
        assert_eq!(selected(cluster), pod);

        // The driver restores a label that somebody has removed.
        cluster.kubectl(&format!("label pod {pod} levelhead/serving-"));
        until_true("it has its label", || {
            cluster.pod("web-0")["metadata"]["labels"]["levelhead/serving"] == "true"
        });
        world.expect(0, &["down", "--yes"]);
    });
}

#[test]
fn an_old_pod_needs_no_service_whose_port_it_lacks() {
    in_cluster(|cluster| {
        let keys = format!("{READINESS}\nboot.hostname = 'web'\n");
        let mut world = world(&site("blue", &keys));
        world.drive();
        world.until_state("converged");
        let pod = until_selected(cluster);

        // The gate keeps the update open.
        let next =
            site("green", &format!("{keys}{GATE}\n[service.admin]\ngroup = 'web'\nport = 'admin'"))
                .replace("{ http = 8080 }", "{ http = 8080, admin = 8081 }")
                .replace("[service.web]", "[service.web]\nport = 'http'")
                .replace("http = '/',", "http = '/', port = 'http',");
        write(&world, &next);
        world.expect(0, &["up", "--yes", "--detach"]);
        until_shown(&world, &["status"], "example.com/balancer");

        cluster.kubectl(&format!("exec {pod} -- mv /tmp/index.html /tmp/away"));
        until_true("it is not ready", || world.status()["ready"] == 0);
        cluster.kubectl(&format!("exec {pod} -- mv /tmp/away /tmp/index.html"));
        until_true("it is ready again", || world.status()["ready"] == 1);
        world.expect(0, &["down", "--yes"]);
    });
}

#[test]
fn a_wrong_probe_is_an_update_that_is_rolled_back() {
    in_cluster(|cluster| {
        let keys = format!("{READINESS}\nboot.hostname = 'web'\n");
        let mut world = world(&site("blue", &keys));
        world.drive();
        world.until_state("converged");
        let pod = until_selected(cluster);

        let probe = "policy.probes.liveness = { exec = 'false', interval = '1s', failures = 1 }";
        let next = site("blue", &format!("{keys}{probe}"));
        write(&world, &next.replace("observation =", "progress_deadline = '20s', observation ="));
        world.expect(72, &["up", "--yes"]);
        until_true("only the old Pod serves", || selected(cluster) == pod);
        world.expect(0, &["down", "--yes"]);
    });
}

#[test]
fn a_node_with_an_agent_is_ready_only_while_its_pod_is() {
    let Some(program) = static_binary::program() else { return };
    in_cluster(|cluster| {
        let world = world(&format!(
            "lock_images = false\nagent_path = '/levelhead'\n[agent]\nlisten = '10.78.0.1:0'\n\
             [service.web]\n[group.web]\n{POD}\njoin.mode = 'agent'\nboot.ports = ['http']\n\
             boot.mounts = ['{}:/levelhead:ro']\nboot.command = 'sleep 6000'\nboot.stop_grace = '1s'\n\
             policy.probes.readiness = {{ exec = ['true'], interval = '1s' }}\n{GATE}",
            program.display()
        ));
        world.expect(0, &["up", "-d", "--yes", "--detach"]);
        until_shown(&world, &["status"], "example.com/balancer");
        assert_eq!(world.status()["ready"], 0);

        let pod = until_selected(cluster);
        set_gate(cluster, &pod, "True");
        world.until_state("converged");

        set_gate(cluster, &pod, "False");
        until_shown(&world, &["status"], "example.com/balancer");
        world.expect(0, &["down", "--yes"]);
    });
}
