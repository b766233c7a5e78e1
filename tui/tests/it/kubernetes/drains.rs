//! Drains each node of a cluster of two under traffic. `cargo xtask kubernetes` runs this slow test.

use std::{
    io::{self, Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    path::Path,
    process::Command,
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread::{self, JoinHandle},
    time::Duration,
};

use serde_json::Value;

use super::support::{Cluster, POD, alone_in_cluster, world};
use crate::support::world::{TIMEOUT, World, node, until, until_true};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../xtask/kubernetes/cluster.sh");
const NODES: [&str; 2] = ["n1", "n2"];
const SLOTS: [&str; 2] = ["web-0", "web-1"];
const BETWEEN_REQUESTS: Duration = Duration::from_millis(20);

/// Runs a verb of the script on the cluster of the tests.
fn rig(verb: &str, words: &[&str]) -> bool {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("kubernetes");
    Command::new(SCRIPT).arg(verb).arg(dir).args(words).status().unwrap().success()
}

/// The node `n2`. Dropping it leaves the cluster as the other tests expect it.
struct SecondNode;

impl SecondNode {
    fn add() -> Self {
        let added = Self;
        assert!(rig("add-node", &[]), "the second node did not start");
        added
    }
}

impl Drop for SecondNode {
    fn drop(&mut self) {
        rig("run", &["kubectl", "uncordon", "n1"]);
        rig("remove-node", &[]);
    }
}

/// Sends requests until it is dropped, each on a new connection.
struct Traffic {
    stop: Sender<()>,
    client: JoinHandle<Vec<io::Result<()>>>,
}

impl Traffic {
    fn start(address: SocketAddr) -> Self {
        let (stop, stopped) = mpsc::channel();
        let client = thread::spawn(move || {
            let mut results = vec![request(address)];
            while stopped.recv_timeout(BETWEEN_REQUESTS) == Err(RecvTimeoutError::Timeout) {
                let result = request(address);
                if let Err(error) = &result {
                    // This shows the step in which it failed, among the output of `kubectl`.
                    eprintln!("request {} failed: {error}", results.len());
                }
                results.push(result);
            }
            results
        });
        Self { stop, client }
    }

    fn assert_none_failed(self) {
        drop(self.stop);
        let results = self.client.join().unwrap();
        let failures: Vec<_> = results.iter().filter(|result| result.is_err()).collect();
        eprintln!("{} of {} requests failed", failures.len(), results.len());
        assert!(failures.is_empty(), "requests failed: {failures:?}");
    }
}

fn request(address: SocketAddr) -> io::Result<()> {
    let mut stream = TcpStream::connect_timeout(&address, TIMEOUT / 3)?;
    stream.set_read_timeout(Some(TIMEOUT / 3))?;
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;

    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    if response.ends_with("\r\n\r\nblue\n") {
        return Ok(());
    }
    Err(io::Error::other(format!("unexpected response {response:?}")))
}

/// A field of the metadata of each slot's Pod.
fn metadata(cluster: &Cluster, field: &str) -> [Value; 2] {
    SLOTS.map(|slot| cluster.pod(slot)["metadata"][field].clone())
}

/// Drains the node `name` as an administrator does, and opens it again once both Pods are ready
/// elsewhere. Returns the number of evictions of each slot.
fn drain(cluster: &Cluster, name: &str) -> [u64; 2] {
    let before = metadata(cluster, "uid");
    assert!(rig("run", &["timeout", "300", "kubectl", "drain", name]), "the drain of {name}");

    let is_ready_elsewhere = |slot: &str| {
        let pod = cluster.pod(slot);
        pod["spec"]["nodeName"] != name && pod["status"]["containerStatuses"][0]["ready"] == true
    };
    until_true("both Pods are ready on the other node", || {
        SLOTS.into_iter().all(is_ready_elsewhere)
    });
    cluster.kubectl(&format!("uncordon {name}"));

    let after = metadata(cluster, "uid");
    [0, 1].map(|index| u64::from(before[index] != after[index]))
}

/// Waits until a driver reports both nodes as ready and has counted `expected` restarts.
fn assert_restarts(world: &World, expected: [u64; 2]) {
    // A command fails while the driver's Pod moves.
    let json = |words: &[&str]| serde_json::from_str::<Value>(&world.run(words).out).ok();

    let counted = until(&format!("the driver has counted the restarts {expected:?}"), || {
        let status = json(&["status", "--json"])?;
        if status["driver"].is_null() || status["state"] != "converged" || status["ready"] != 2 {
            return None;
        }

        let usage = json(&["top", "--once", "--json"])?;
        let counted = SLOTS.map(|slot| node(&usage, slot)["restarts"].as_u64().unwrap());
        counted.iter().zip(&expected).all(|(found, least)| found >= least).then_some(counted)
    });
    assert_eq!(counted, expected, "{}", world.run(&["events"]).out);
}

#[test]
fn no_request_fails_while_each_node_is_drained_with_and_without_a_driver() {
    alone_in_cluster(|cluster| {
        let _second = SecondNode::add();
        cluster.add_disk("levelhead-it");
        let world = world(&format!(
            r#"copy_image = "localhost/bb:1"
lock_images = false
[driver]
host = "k8s"
[service.web]
listen = 80
[group.web]
{POD}
count = 2
boot.command = ["sh", "-c", "echo blue > /tmp/index.html; exec httpd -f -p {{port}} -h /tmp"]
boot.ports = ["http"]
placement.spread = ["host"]
policy.probes.readiness = {{ http = "/", interval = "2s", timeout = "2s" }}
kubernetes.disruption_budget = 1
"#
        ));
        world.expect(0, &["up", "--yes"]);
        let names = metadata(cluster, "name");

        let address = cluster.kubectl("get service it-web -o jsonpath={.spec.clusterIP}:80");
        let address: SocketAddr = address.parse().unwrap();
        until_true("the Service answers", || request(address).is_ok());
        let traffic = Traffic::start(address);

        // These drains evict the driver's Pod too.
        let mut restarts = [0, 0];
        for name in NODES {
            let evictions = drain(cluster, name);
            restarts = [0, 1].map(|index| restarts[index] + evictions[index]);
            assert_restarts(&world, restarts);
        }

        // After `driver --stop`, the next eviction of its Pod would start the driver again.
        cluster.kubectl("scale statefulset levelhead-it --replicas=0");
        until_true("the driver's Pod is gone", || !cluster.succeeds("get pod levelhead-it-0"));
        for name in NODES {
            assert_eq!(drain(cluster, name), [1, 1]);
        }

        // A driver sees only that a Pod is another one, so both of those evictions count as one.
        let healed = metadata(cluster, "uid");
        cluster.kubectl("scale statefulset levelhead-it --replicas=1");
        assert_restarts(&world, restarts.map(|count| count + 1));
        world.expect(0, &["up", "--yes"]);
        assert_eq!(metadata(cluster, "uid"), healed);
        assert_eq!(metadata(cluster, "name"), names);

        traffic.assert_none_failed();
        world.expect(0, &["down", "--yes"]);
    });
}
