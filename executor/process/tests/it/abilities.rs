//! The optional methods of `Provider`, which the abilities of the process provider answer.

use executor_plugin::{ExecCall, ExecIo, LogRequest, NodeRef, Provider as _};
use reconciler_core::{effect::ExitStatus, id::ResourceKind};

use crate::sandbox::{Sandbox, argv, script};

#[tokio::test]
async fn the_optional_methods_reach_a_running_node() {
    let sandbox = Sandbox::new();
    let (node, provider) = (sandbox.node(0, script("echo hello; sleep 120")), &sandbox.provider);
    let (leased, workload) = sandbox.up(&node).await;
    sandbox.read_output(&node, "stdout.log").await;
    let mut running = NodeRef::new(node.request.clone(), leased.lease.clone());
    (running.endpoint, running.workload) = (leased.endpoint.clone(), Some(workload));

    assert_eq!(provider.last_lines(&leased.lease).await.as_str(), "hello");
    let request = LogRequest::new(sandbox.run, node.slot.clone(), vec![running.clone()]);
    let (sink, mut chunks) = tokio::sync::mpsc::channel(16);
    provider.logs(&request, sink).await.unwrap();
    let sent = std::iter::from_fn(|| chunks.try_recv().ok()).flat_map(|chunk| chunk.bytes);
    assert_eq!(String::from_utf8(sent.collect()).unwrap(), "hello\n");
    assert!(provider.usage(std::slice::from_ref(&running)).await.unwrap()[0].is_some());
    let (io, _input, _output) = ExecIo::channels();
    let call = ExecCall::new(running, argv(&["sh", "-c", "exit 7"]));
    assert_eq!(provider.exec(&call, io).await, Ok(ExitStatus::Code(7)));
    assert!(provider.resource_handler(ResourceKind::Volume).is_some());
    assert!(provider.resource_handler(ResourceKind::Network).is_none());
    sandbox.destroy(&node, &leased).await.unwrap();
}
