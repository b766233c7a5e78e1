//! Helpers for the tests of process trees.

use std::{sync::Arc, time::Duration};

use executor_plugin::{Leased, Provider as _, Stopped};
use reconciler_core::{desired::NodeSettings, effect::CommandKind, observed::ProviderMetadata};
use rustix::process::{Pid, Signal, kill_process};

use crate::sandbox::{Node, Sandbox, is_alive, until};

/// Starts a process that has left its parent, session, environment and output, and writes its id to
/// `escaped`.
pub(super) const ESCAPE: &str = "rm -f escaped; \
    (setsid env -i /bin/sh -c 'echo $$ > escaped; exec /bin/sleep 120' > /dev/null 2>&1 &); \
    until [ -s escaped ]; do sleep 0.01; done";

/// The process id that a node wrote to `file`.
pub(super) async fn pid_in(sandbox: &Sandbox, node: &Node, file: &str) -> i32 {
    sandbox.read_output(node, file).await.trim().parse().unwrap()
}

pub(super) fn parent_of(pid: i32) -> i32 {
    executor_os::table::stat(Pid::from_raw(pid).unwrap()).unwrap().unwrap().parent
}

pub(super) async fn sigkill(pid: i32) {
    kill_process(Pid::from_raw(pid).unwrap(), Signal::KILL).unwrap();
    until("the killed process is gone", || !is_alive(pid)).await;
}

pub(super) fn configured(mut node: Node, change: impl FnOnce(&mut NodeSettings)) -> Node {
    let mut settings = NodeSettings::default();
    change(&mut settings);
    node.request.spec = Arc::new((*node.request.spec).clone().with_settings(&settings));
    node
}

pub(super) async fn stop(
    sandbox: &Sandbox,
    node: &Node,
    up: &(Leased, ProviderMetadata),
    grace: Duration,
) -> Stopped {
    let ctx = sandbox.context(node, CommandKind::CancelBootstrap, "");
    sandbox.provider.stop_workload(&ctx, &up.0.lease, &up.1, grace).await.unwrap()
}
