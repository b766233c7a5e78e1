//! Tests that abilities and the released optional methods reach their callers through the guard.

use std::{
    collections::BTreeSet,
    future::ready,
    path::Path,
    sync::{Arc, Mutex},
    time::Duration,
};

use executor_plugin::{
    Abilities, AccessError, Backend, BoxFuture, Capabilities, CompositeProvider, EffectContext,
    Exec, ExecCall, ExecIo, ImageRequest, ImageResponse, ImageWant, Leased, LogRequest, LogSender,
    MachineLimit, NodeRef, Offers, Provider, ProviderPlugin, ProvisionPlugin, RentedMachines,
    SessionSink, StartRequest, Stopped, UsageSample, Warning, offer::Offer, permit::Permit,
};
use executor_testing::{RUN, lease, name, request, slot};
use reconciler_core::{
    desired::NodeSpec,
    effect::{EffectFailure, ExitStatus, Inspection, Listing, NodeRequest},
    id::{AttemptId, Fence, LogicalNodeId, RevisionDigest, Uuid},
    observed::{Endpoint, LeaseFacts, ProviderMetadata},
    redact::Redacted,
};
use tokio::sync::Notify;

use super::{checks::Guarded, guard::Guard};

type Effect<'a, T> = BoxFuture<'a, Result<T, EffectFailure>>;
type Access<'a, T> = BoxFuture<'a, Result<T, AccessError>>;

/// Overrides the released optional methods, and also has abilities if `is_able`.
#[derive(Default)]
struct Cloud {
    address: &'static str,
    is_able: bool,
    calls: Mutex<Vec<&'static str>>,
}

impl Cloud {
    fn answer<'a, T: Send + 'a>(&self, call: &'static str, answer: T) -> BoxFuture<'a, T> {
        self.calls.lock().unwrap().push(call);
        Box::pin(ready(answer))
    }

    /// The guarded provider, and a node whose lease was made on it.
    fn guarded(self: &Arc<Self>, dir: &Path) -> (Guarded, NodeRef) {
        let provider: Arc<dyn Provider> =
            Arc::new(CompositeProvider::new(Arc::clone(self), Arc::clone(self)));
        let documents = executor_util::documents::Documents::files(&dir.join(self.address));
        let guard = Guard::new((name("cloud"), provider), RUN, documents, (Vec::new(), &[]), false);
        let mut node = NodeRef::new(request(&slot(0)), lease());
        guard.bind().unwrap().stamp(&mut node.lease);
        (Guarded(Arc::new(guard)), node)
    }
}

type Switched<'a, T> = BoxFuture<'a, Result<T, Redacted>>;

impl RentedMachines for Cloud {
    fn start<'a>(&'a self, _: &'a Permit, _: &'a NodeRef) -> Switched<'a, Option<Duration>> {
        self.answer("start", Ok(None))
    }

    fn stop<'a>(&'a self, _: &'a Permit, _: &'a NodeRef) -> Switched<'a, ()> {
        self.answer("stop", Ok(()))
    }

    fn limit<'a>(
        &'a self,
        _: &'a Permit,
        _: &'a NodeRef,
        _: MachineLimit,
    ) -> Switched<'a, Option<Duration>> {
        self.answer("limit", Ok(None))
    }
}

impl Backend for Cloud {
    fn address(&self) -> String {
        self.address.to_owned()
    }

    fn description(&self) -> String {
        self.address.to_owned()
    }

    fn always_has_id(&self) -> bool {
        false
    }

    fn id(&self, _: Uuid) -> Effect<'_, Option<String>> {
        Box::pin(ready(Ok(None)))
    }
}

impl ProviderPlugin for Cloud {
    fn capabilities(&self) -> Capabilities {
        Capabilities::new("cloud")
    }

    fn abilities(&self) -> Abilities<'_> {
        let all = Abilities {
            exec: Some(self),
            offers: Some(self),
            machines: Some(self),
            ..Abilities::default()
        };
        if self.is_able { all } else { Abilities::default() }
    }

    fn backend(&self) -> Option<&dyn Backend> {
        Some(self)
    }

    fn create_lease<'a>(&'a self, _: &'a EffectContext, _: &'a NodeRequest) -> Effect<'a, Leased> {
        unreachable!()
    }

    fn lookup_endpoint<'a>(
        &'a self,
        _: &'a EffectContext,
        _: &'a LeaseFacts,
    ) -> Effect<'a, Option<Endpoint>> {
        unreachable!()
    }

    fn list_owned(&self, _: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(ready(Listing::Complete(Vec::new())))
    }

    fn inspect<'a>(
        &'a self,
        _: Uuid,
        _: &'a LogicalNodeId,
        _: AttemptId,
        _: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        unreachable!()
    }

    fn destroy_lease<'a>(&'a self, _: &'a EffectContext, _: &'a LeaseFacts) -> Effect<'a, ()> {
        unreachable!()
    }

    fn image<'a>(&'a self, _: &'a ImageRequest) -> BoxFuture<'a, ImageResponse> {
        self.answer("image", Ok(Some("id".to_owned())))
    }

    fn image_digests<'a>(&'a self, _: &'a str, _: Option<&'a str>) -> Effect<'a, Vec<String>> {
        self.answer("image_digests", Ok(vec!["digest".to_owned()]))
    }

    fn retain_images(&self, _: Uuid, _: &BTreeSet<RevisionDigest>) {
        drop(self.answer("retain_images", ()));
    }

    fn warnings(&self, _: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        self.answer("warnings", None)
    }

    fn warnings_stale(&self) -> Option<Arc<Notify>> {
        Some(Arc::default())
    }
}

impl ProvisionPlugin for Cloud {
    fn start_workload<'a>(
        &'a self,
        _: &'a EffectContext,
        _: &'a StartRequest,
        _: SessionSink,
    ) -> Effect<'a, ProviderMetadata> {
        unreachable!()
    }

    fn stop_workload<'a>(
        &'a self,
        _: &'a EffectContext,
        _: &'a LeaseFacts,
        _: &'a ProviderMetadata,
        _: Duration,
    ) -> Effect<'a, Stopped> {
        unreachable!()
    }

    fn log_tail<'a>(&'a self, given: &'a LeaseFacts) -> BoxFuture<'a, Redacted> {
        assert_eq!(*given, lease());
        self.answer("log_tail", Redacted::new("bye"))
    }

    fn logs<'a>(&'a self, request: &'a LogRequest, _: LogSender) -> Access<'a, ()> {
        assert_eq!(request.attempts[0].lease, lease());
        self.answer("logs", Ok(()))
    }

    fn exec<'a>(&'a self, call: &'a ExecCall, _: ExecIo) -> Access<'a, ExitStatus> {
        assert_eq!(call.node.lease, lease());
        self.answer("exec", Ok(ExitStatus::Code(1)))
    }

    fn usage<'a>(&'a self, nodes: &'a [NodeRef]) -> Access<'a, Vec<Option<UsageSample>>> {
        assert_eq!(nodes[0].lease, lease());
        self.answer("usage", Ok(vec![None]))
    }
}

impl Exec for Cloud {
    fn run<'a>(&'a self, call: &'a ExecCall, _: ExecIo) -> Access<'a, ExitStatus> {
        assert_eq!(call.node.lease, lease());
        self.answer("run", Ok(ExitStatus::Code(2)))
    }
}

impl Offers for Cloud {
    fn search<'a>(&'a self, _: &'a NodeSpec) -> BoxFuture<'a, Result<Vec<Offer>, Redacted>> {
        self.answer("search", Ok(Vec::new()))
    }
}

fn io() -> ExecIo {
    ExecIo::channels().0
}

#[tokio::test]
async fn released_methods_of_a_plugin_are_served_with_its_own_leases() {
    let dir = tempfile::tempdir().unwrap();
    let cloud = Arc::new(Cloud { address: "a", ..Cloud::default() });
    let (provider, node) = cloud.guarded(dir.path());
    let image = ImageRequest {
        provider: name("cloud"),
        revision: node.request.revision,
        image: "app".to_owned(),
        want: ImageWant::Present,
        timeout: Duration::from_secs(1),
    };
    assert_eq!(provider.image(&image).await, Ok(Some("id".to_owned())));
    assert_eq!(provider.image_digests("app", None).await.unwrap(), ["digest"]);
    provider.retain_images(RUN, &BTreeSet::new());
    assert!(provider.warnings(RUN).await.is_none() && provider.warnings_stale().is_some());
    assert_eq!(provider.last_lines(&node.lease).await.as_str(), "bye");
    let logs = LogRequest::new(RUN, slot(0), vec![node.clone()]);
    assert_eq!(provider.logs(&logs, tokio::sync::mpsc::channel(1).0).await, Ok(()));
    assert_eq!(provider.usage(std::slice::from_ref(&node)).await.unwrap().len(), 1);
    let call = ExecCall::new(node, vec!["true".to_owned()]);
    assert_eq!(provider.exec(&call, io()).await, Ok(ExitStatus::Code(1)));
    let calls = cloud.calls.lock().unwrap().join(" ");
    assert_eq!(calls, "image image_digests retain_images warnings log_tail logs usage exec");
    assert!(provider.abilities().offers.is_none());
}

#[tokio::test]
async fn abilities_pass_the_guard_and_answer_the_released_methods() {
    let dir = tempfile::tempdir().unwrap();
    let cloud = Arc::new(Cloud { address: "a", is_able: true, ..Cloud::default() });
    let (provider, node) = cloud.guarded(dir.path());
    provider.abilities().offers.unwrap().search(&node.request.spec).await.unwrap();
    let call = ExecCall::new(node, vec!["true".to_owned()]);
    assert_eq!(provider.exec(&call, io()).await, Ok(ExitStatus::Code(2)));
    assert_eq!(*cloud.calls.lock().unwrap(), ["search", "run"]);
}

#[tokio::test]
async fn no_command_runs_for_a_lease_of_another_backend() {
    let dir = tempfile::tempdir().unwrap();
    let (_, node) = Arc::new(Cloud { address: "a", ..Cloud::default() }).guarded(dir.path());
    let call = ExecCall::new(node, vec!["true".to_owned()]);
    for is_able in [false, true] {
        let other = Arc::new(Cloud { address: "b", is_able, ..Cloud::default() });
        let (provider, _) = other.guarded(dir.path());
        let ability = provider.abilities().exec.unwrap();
        for result in [provider.exec(&call, io()).await, ability.run(&call, io()).await] {
            assert!(result.unwrap_err().to_string().contains("now points to b"));
        }
        assert!(other.calls.lock().unwrap().is_empty());
    }
}

#[tokio::test]
async fn no_machine_of_another_backend_is_started_stopped_or_limited() {
    let dir = tempfile::tempdir().unwrap();
    let (_, node) = Arc::new(Cloud { address: "a", ..Cloud::default() }).guarded(dir.path());
    let permit = Permit::relayed(Fence::new(1));
    let limit = MachineLimit { left: None, keeps_disk: false, is_job: false };
    for (address, expected) in [("a", "start stop limit"), ("b", "")] {
        let cloud = Arc::new(Cloud { address, is_able: true, ..Cloud::default() });
        let (provider, _) = cloud.guarded(dir.path());
        let machines = provider.abilities().machines.unwrap();
        let passed = [
            machines.start(&permit, &node).await.is_ok(),
            machines.stop(&permit, &node).await.is_ok(),
            machines.limit(&permit, &node, limit).await.is_ok(),
        ];
        assert_eq!(passed, [address == "a"; 3]);
        assert_eq!(cloud.calls.lock().unwrap().join(" "), expected);
    }
}
