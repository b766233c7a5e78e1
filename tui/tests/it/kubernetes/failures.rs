//! Pods that cannot start or are ended are reported with the cause.

use serde_json::json;

use super::support::{POD, in_cluster, until_shown, world};
use crate::support::world::until;

#[test]
fn failures_name_their_cause() {
    in_cluster(|cluster| {
        let once = "policy.restart = { attempts = 1, initial = \"1h\", cap = \"1h\" }";
        let mut world = world(&format!(
            r#"schedule_timeout = "3s"
[group.nowhere]
{POD}
{once}
kubernetes.node_selector.disk = "tape"
[group.unpulled]
provider = "k8s"
{once}
shape.image = "localhost/missing:1"
[group.greedy]
{POD}
{once}
shape.memory = "32M"
boot.command = ["sh", "-c", "echo growing; exec tail /dev/zero"]
[group.evicted]
{POD}
policy.restart.when = "failure"
boot.command = ["sh", "-c", "echo attempt $LEVELHEAD_ORDINAL; exec sleep 999"]
shape.gpus = 1
kubernetes.tolerations = [{{ key = "gpu", operator = "Exists" }}]
"#
        ));
        let gpus = json!({"status": {"capacity": {"nvidia.com/gpu": "2"}, "allocatable": {"nvidia.com/gpu": "2"}}});
        cluster.kubectl(&format!("patch node n1 --subresource=status --type=merge -p {gpus}"));
        world.drive();
        until_shown(&world, &["events"], "didn't match Pod's node affinity/selector");
        until_shown(&world, &["events"], "the image cannot be pulled");
        until_shown(&world, &["events"], "ran out of memory (OOMKilled)] growing");

        until_shown(&world, &["logs", "evicted"], "attempt 1");
        let pod = cluster.pod("evicted-0");
        assert_eq!(pod["spec"]["containers"][0]["resources"]["limits"]["nvidia.com/gpu"], "1");
        assert_eq!(pod["spec"]["tolerations"][0]["key"], "gpu");
        until("the node is ready", || {
            world.status()["nodes"]
                .as_array()?
                .iter()
                .find(|it| it["slot"] == "evicted-0" && it["ready"] == true)
                .map(drop)
        });
        let name = pod["metadata"]["name"].as_str().unwrap();
        let eviction =
            json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}});
        let path = format!("/api/v1/namespaces/{}/pods/{name}/eviction", cluster.namespace);
        cluster.feed(&format!("create --raw {path} -f -"), &eviction.to_string());
        until_shown(&world, &["events"], "the pod was evicted (EvictionByEvictionAPI)");
        until_shown(&world, &["logs", "evicted"], "attempt 2");
        until_shown(&world, &["logs", "evicted", "--previous"], "attempt 1");
        world.expect(0, &["down", "--yes"]);
        cluster.until_empty();
    });
}
