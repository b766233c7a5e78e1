//! Runs the commands in the Kubernetes guide verbatim and in order.

use std::fs;

use super::support::in_cluster;
use crate::{cli::guides::follow, support::world::World};

const GUIDE: &str = include_str!("../../../../docs/reference/providers/kubernetes.md");
const EXAMPLE: &str = include_str!("../../../../examples/kubernetes/cluster.toml");

#[test]
fn kubernetes_guide_works() {
    in_cluster(|cluster| {
        let world = World::new("");
        fs::write(world.file(), format!("uuid = \"{}\"\n{EXAMPLE}", world.uuid())).unwrap();
        let mut pages = ["blue", "green"].into_iter();
        follow(&world, GUIDE, |line, text| match line {
            "levelhead up --yes" => assert!(text.contains("converged: 3 of 3"), "{text}"),
            "kubectl get pods,services" => assert!(text.contains("service/demo-web"), "{text}"),
            "levelhead logs web" => assert!(text.contains("response:200"), "{text}"),
            _ if line.contains("wget") => assert!(text.contains(pages.next().unwrap()), "{text}"),
            _ => {}
        });
        assert_eq!(pages.next(), None);
        cluster.until_empty();
    });
}
