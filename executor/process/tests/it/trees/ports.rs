//! Ports are not handed out twice, also between runs.

use std::{collections::BTreeSet, fs};

use reconciler_core::desired::BootSpec;

use crate::sandbox::{Sandbox, sleeper};

/// Without a reservation between the runs, these picks would collide dozens of times.
#[tokio::test]
async fn two_runs_get_distinct_ports_outside_the_ephemeral_range() {
    let range = fs::read_to_string("/proc/sys/net/ipv4/ip_local_port_range").unwrap();
    let range: Vec<u16> = range.split_whitespace().map(|bound| bound.parse().unwrap()).collect();
    let names: Vec<_> = (0..16).map(|n| format!("p{n}")).collect();
    let (sandboxes, mut ports) = ([Sandbox::new(), Sandbox::new()], BTreeSet::new());
    for (sandbox, index) in
        sandboxes.iter().flat_map(|sandbox| (0..24).map(move |index| (sandbox, index)))
    {
        let node = sandbox.node(index, BootSpec { ports: names.clone(), ..sleeper() });
        for port in sandbox.create(&node).await.unwrap().endpoint.unwrap().ports.values() {
            assert!(ports.insert(*port), "{port} was given twice");
            assert!(!(range[0]..=range[1]).contains(port), "{port}");
        }
    }
}
