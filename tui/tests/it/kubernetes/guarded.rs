//! A namespace with the guards of a shared cluster: Pod Security, quotas, gates and drains.

use std::fs;

use serde_json::json;

use super::support::{POD, in_cluster, until_shown, world};
use crate::support::world::{node, until, until_true};

const RESTRICTED: &str = r#"shape.memory = "64M"
boot.user = "1000:1000"
boot.cap_drop = ["ALL"]
kubernetes.spec.securityContext = { runAsNonRoot = true, seccompProfile.type = "RuntimeDefault" }"#;

#[test]
fn every_pod_meets_pod_security_and_a_quota_and_can_be_drained() {
    in_cluster(|cluster| {
        let level = "pod-security.kubernetes.io/enforce=restricted";
        cluster.kubectl(&format!("label namespace {} {level}", cluster.namespace));
        cluster.kubectl("create quota limits --hard=limits.memory=1Gi");
        let world = world(&format!(
            r#"copy_image = "localhost/bb:1"
[volume.my_Data]
access = "per-slot"
[group.my_App]
{POD}
{RESTRICTED}
boot.volumes = ["my_Data:/data"]
boot.command = ["sh", "-c", "echo start >> /data/log; chmod 600 /data/log; exec sleep 999"]
"#
        ));
        let (mut world, slot) = (world, "my_App-0");
        world.drive();
        let claim = until("the claim exists", || cluster.objects("pvc").pop());
        cluster.add_disk(claim["metadata"]["name"].as_str().unwrap());
        world.until_state("converged");

        let selector = format!("--pod-selector=levelhead/run={}", world.uuid());
        cluster.kubectl(&format!("drain n1 --dry-run=server {selector}"));

        // The command ends long before its input does.
        fs::write(world.dir().join("dump"), "a line\n".repeat(100_000)).unwrap();
        for _ in 0..5 {
            let mut exec = world.command(&["exec", slot, "--", "sh", "-c", "exit 7"]);
            let done = exec.stdin(fs::File::open(world.dir().join("dump")).unwrap()).output();
            assert_eq!(done.as_ref().unwrap().status.code(), Some(7), "{done:?}");
        }

        world.expect(0, &["stop", "my_App", "--yes"]);
        world.expect(0, &["volume", "backup", "my_Data", "data.tar"]);
        world.expect(0, &["volume", "restore", "my_Data", "data.tar", "--yes"]);
        world.expect(0, &["start", "my_App", "--yes"]);
        until_shown(&world, &["exec", slot, "--", "cat", "/data/log"], "start\nstart\n");
        world.expect(0, &["down", "--volumes", "--yes"]);
        cluster.until_empty();
    });
}

#[test]
fn a_job_waits_for_a_quota_and_a_gate_and_its_output_outlives_its_pod() {
    in_cluster(|cluster| {
        cluster.kubectl("create quota few --hard=pods=0");
        let mut world = world(&format!(
            r#"schedule_timeout = "1m"
[group.report]
{POD}
kind = "job"
policy.restart.attempts = 1
boot.command = ["echo", "the result"]
kubernetes.spec.schedulingGates = [{{ name = "example.com/queue" }}]
"#
        ));
        world.drive();
        until_shown(&world, &["status"], "exceeded quota: few");
        cluster.kubectl("delete quota few");
        until_shown(&world, &["events"], "the scheduling gate example.com/queue");
        let gated = cluster.pod("report-0")["metadata"].take();
        let name = gated["name"].as_str().unwrap();
        let open = json!([{"op": "remove", "path": "/spec/schedulingGates"}]);
        until_true("the start is repeated", || {
            let status = world.status();
            node(&status, "report-0")["reason"].as_str().is_some_and(|why| why.contains("retrying"))
        });
        cluster.kubectl(&format!("patch pod {name} --type=json -p {open}"));
        world.until_state("converged");
        assert_eq!(cluster.pod("report-0")["metadata"]["uid"], gated["uid"]);

        let results = || world.expect(0, &["logs", "report"]).out.matches("the result").count();
        assert_eq!(results(), 1);
        cluster.kubectl(&format!("delete pod {name}"));
        assert_eq!(results(), 1);

        // The account goes with its namespace, and then the cluster leaves the kubeconfig.
        world.stop_drivers();
        cluster.kubectl("delete rolebinding levelhead");
        let confirm = ["provider", "confirm", "k8s", "--file", "FILE"];
        until_shown(&world, &confirm, "provider confirm k8s --force");
        fs::write(std::env::var("KUBECONFIG").unwrap(), "{}").unwrap();
        world.expect(0, &[&confirm[..], &["--force"]].concat());
        world.expect(0, &["down", "--yes"]);
    });
}
