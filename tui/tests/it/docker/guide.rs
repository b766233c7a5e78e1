//! Runs the commands in the Docker guide verbatim and in order.

use std::{fs, process::Command};

use super::support::fleet::Fleet;
use crate::cli::guides::follow;

const GUIDE: &str = include_str!("../../../../docs/reference/providers/docker.md");
const EXAMPLE: &str = include_str!("../../../../examples/web-stack.toml");

#[test]
fn docker_guide_works() {
    let Some(fleet) = Fleet::new("") else { return };
    if !Command::new("docker").arg("version").output().is_ok_and(|out| out.status.success()) {
        crate::skip::missing("the docker command");
        return;
    }
    let own = EXAMPLE.replace("0f6a5c1e-6d0b-4c58-9a0e-3f1b7a52c9d4", fleet.world.uuid());
    assert_ne!(own, EXAMPLE);
    fs::write(fleet.world.dir().join("web-stack.toml"), own).unwrap();
    let mut nodes = [5, 4].into_iter();
    follow(&fleet.world, GUIDE, |line, text| match line {
        "levelhead up web-stack.toml --yes" => {
            let nodes = nodes.next().unwrap();
            assert!(text.contains(&format!("converged: {nodes} of {nodes}")), "{text}");
            assert_eq!(fleet.nodes().len(), nodes);
        }
        "levelhead logs web-0 --file web-stack.toml" => {
            assert!(text.contains("response:200"), "{text}");
        }
        "levelhead scale web=5 --file web-stack.toml --yes" => assert_eq!(fleet.nodes().len(), 7),
        "levelhead scale web=2 --file web-stack.toml --yes" => assert_eq!(fleet.nodes().len(), 4),
        _ => {}
    });
    fleet.assert_cleaned_up();
}
