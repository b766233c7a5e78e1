//! Fixtures for updating a group of two nodes.

use driver::view::Edit;
use reconciler_core::desired::{Amount, NodeSpec, UpdatePolicy};

use super::test_env::TestEnv;

/// An environment whose updates may add one surge node.
pub(crate) fn update_env() -> TestEnv {
    let mut env = TestEnv::new(3);
    env.policy.update = UpdatePolicy {
        max_surge: Amount::Nodes(1),
        max_unavailable: Amount::Nodes(0),
        ..UpdatePolicy::default()
    };
    env.world.with(|state| state.surge = 1);
    env
}

/// An edit that gives the two nodes another command.
pub(crate) fn with_command(env: &TestEnv, command: &str) -> Edit {
    let web = "web".parse().unwrap();
    let shape = env.shape(&[("web", 2)]);
    let mut spec = NodeSpec::clone(&shape.group(&web).unwrap().spec);
    spec.boot.command = vec![command.to_owned()];
    let shape = shape.with_specs([(web, spec.into())]);
    Edit::File { shape: Box::new(shape), digest: command.to_owned() }
}
