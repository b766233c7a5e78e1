//! A backend in memory, which implements the plugin traits and records the calls of their optional methods.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::{pending, ready},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use executor::plugin::{
    AccessError, Backend, BoxFuture, Capabilities, EffectContext, ExecCall, ExecIo, ExecOutput,
    Exit, ImageAnswer, ImageAsk, ImageStore, Leased, LogChunk, LogRequest, LogSender, NodeRef,
    ProbeAsk, ProviderPlugin, ProvisionPlugin, PullProgress, ResourceCall, ResourceDirectory,
    ResourceHandler, SessionSink, StartRequest, Stopped, UsageSample, Warning, WorkloadInspection,
    WorkloadQuery,
};
use reconciler_core::{
    effect::{
        EffectFailure, ExitStatus, HookRun, HookSight, Inspection, Listing, NodeRequest,
        OwnedLease, Site, WorkloadState,
    },
    id::{AttemptId, Fence, LogicalNodeId, ResourceKind, RevisionDigest, Uuid},
    image::{ImageOrigin, StoredImage},
    observed::{Endpoint, LeaseFacts, LeaseId, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
    resource::ResourceInspection,
};
use tokio::sync::Notify;

pub(super) type Effect<'a, T> = BoxFuture<'a, Result<T, EffectFailure>>;
pub(super) type Access<'a, T> = BoxFuture<'a, Result<T, AccessError>>;

pub(super) const MEMORY: u64 = 4096;

#[derive(Debug, Default)]
pub(super) struct Cloud {
    machines: Mutex<BTreeMap<String, OwnedLease>>,
    calls: Mutex<BTreeSet<&'static str>>,
}

impl Cloud {
    pub(super) fn machines(&self) -> MutexGuard<'_, BTreeMap<String, OwnedLease>> {
        self.machines.lock().unwrap()
    }

    pub(super) fn calls(&self) -> BTreeSet<&'static str> {
        self.calls.lock().unwrap().clone()
    }

    /// Records a call of `method`, which returns `result`.
    pub(super) fn called<T>(&self, method: &'static str, result: T) -> T {
        self.calls.lock().unwrap().insert(method);
        result
    }

    fn answer<T: Send + 'static>(&self, method: &'static str, result: T) -> BoxFuture<'static, T> {
        Box::pin(ready(self.called(method, result)))
    }

    fn set_workload(&self, lease: &LeaseFacts, workload: WorkloadState) {
        if let Some(machine) = self.machines().get_mut(lease.id.as_str()) {
            machine.workload = workload;
        }
    }
}

impl ProviderPlugin for Cloud {
    fn capabilities(&self) -> Capabilities {
        Capabilities { images: true, ..Capabilities::new("cloud") }
    }

    fn create_lease(&self, context: &EffectContext, node: &NodeRequest) -> Effect<'_, Leased> {
        let (name, fence) = (node.attempt.uuid.to_string(), context.fence);
        let handle = ProviderMetadata::default();
        let lease = LeaseFacts { id: LeaseId::new(&name), fence, handle };
        self.machines().entry(name).or_insert_with(|| OwnedLease {
            slot: node.slot.clone(),
            attempt: node.attempt.uuid,
            fence,
            revision: None,
            lease: lease.clone(),
            endpoint: Some(Endpoint::default()),
            workload: WorkloadState::Absent,
            site: Site::default(),
        });
        Box::pin(ready(Ok(Leased { lease, endpoint: None })))
    }

    fn lookup_endpoint(&self, _: &EffectContext, _: &LeaseFacts) -> Effect<'_, Option<Endpoint>> {
        Box::pin(ready(Ok(Some(Endpoint::default()))))
    }

    fn list_owned(&self, _: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(ready(Listing::Complete(self.machines().values().cloned().collect())))
    }

    fn inspect(
        &self,
        _: Uuid,
        _: &LogicalNodeId,
        attempt: AttemptId,
        _: Option<&LeaseFacts>,
    ) -> BoxFuture<'_, Inspection> {
        Box::pin(ready(match self.machines().get(&attempt.uuid.to_string()).cloned() {
            Some(OwnedLease { lease, endpoint, workload, .. }) => {
                Inspection::Present { lease, endpoint, workload, hook: HookSight::default() }
            }
            None => Inspection::Absent,
        }))
    }

    fn destroy_lease(&self, _: &EffectContext, lease: &LeaseFacts) -> Effect<'_, ()> {
        self.machines().remove(lease.id.as_str());
        Box::pin(ready(Ok(())))
    }

    fn check_fence(&self, _: Fence) -> Result<(), EffectFailure> {
        self.called("check_fence", Ok(()))
    }

    fn backend(&self) -> Option<&dyn Backend> {
        Some(self)
    }

    fn image_store(&self) -> Option<&dyn ImageStore> {
        Some(self)
    }

    fn image(&self, _: &ImageAsk) -> BoxFuture<'_, ImageAnswer> {
        self.answer("image", Ok(Some("sha256:new".to_owned())))
    }

    fn retain_images(&self, _: Uuid, _: &BTreeSet<RevisionDigest>) {
        self.called("retain_images", ());
    }

    fn pulls(&self) -> Vec<PullProgress> {
        self.called("pulls", Vec::new())
    }

    fn warnings(&self, _: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> {
        self.answer("warnings", Some(Vec::new()))
    }

    fn warnings_stale(&self) -> Option<Arc<Notify>> {
        self.called("warnings_stale", None)
    }

    fn resource_handler(&self, kind: ResourceKind) -> Option<&dyn ResourceHandler> {
        (kind == ResourceKind::Volume).then_some(self)
    }

    fn set_resources(&self, _: ResourceDirectory) {
        self.called("set_resources", ());
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.answer("close machines", ())
    }
}

impl ProvisionPlugin for Cloud {
    fn start_workload(
        &self,
        _: &EffectContext,
        start: &StartRequest,
        _: SessionSink,
    ) -> Effect<'_, ProviderMetadata> {
        let workload = ProviderMetadata::default();
        self.set_workload(&start.lease, WorkloadState::Running { workload: workload.clone() });
        Box::pin(ready(Ok(workload)))
    }

    fn stop_workload(
        &self,
        _: &EffectContext,
        lease: &LeaseFacts,
        _: &ProviderMetadata,
        _: Duration,
    ) -> Effect<'_, Stopped> {
        self.set_workload(lease, WorkloadState::Absent);
        self.answer("stop_workload", Ok(Stopped::Gracefully))
    }

    fn inspect_workload(
        &self,
        _: WorkloadQuery<'_>,
    ) -> BoxFuture<'_, Result<Option<WorkloadInspection>, Redacted>> {
        self.answer("inspect_workload", Ok(None))
    }

    fn extend_capabilities(&self, capabilities: &mut Capabilities) {
        (capabilities.hooks, capabilities.probes) = (true, true);
    }

    fn complete_bootstrap(
        &self,
        _: &EffectContext,
        _: &LeaseFacts,
        _: &ProviderMetadata,
    ) -> Effect<'_, ()> {
        self.answer("complete_bootstrap", Ok(()))
    }

    fn run_hook(&self, _: &EffectContext, _: &HookRun) -> Effect<'_, ()> {
        self.answer("run_hook", Ok(()))
    }

    fn probe(&self, _: &ProbeAsk) -> BoxFuture<'_, ProbeAnswer> {
        self.answer("probe", ProbeAnswer::Passed)
    }

    fn watch(&self, _: &LeaseFacts, _: &ProviderMetadata) -> Option<BoxFuture<'static, Exit>> {
        self.called("watch", Some(Box::pin(pending())))
    }

    fn logs<'a>(&'a self, request: &'a LogRequest, sender: LogSender) -> Access<'a, ()> {
        let line = format!("{} is listening\n", request.slot).into_bytes();
        let chunk = LogChunk::new(1, "stdout", 1, line);
        Box::pin(async move { sender.send(chunk).await.map_err(AccessError::failed) })
    }

    fn exec<'a>(&'a self, call: &'a ExecCall, io: ExecIo) -> Access<'a, ExitStatus> {
        Box::pin(async move {
            let echo = ExecOutput::Stdout(call.argv.join(" ").into_bytes());
            io.output.send(echo).await.map_err(AccessError::failed)?;
            Ok(ExitStatus::Code(7))
        })
    }

    fn usage(&self, nodes: &[NodeRef]) -> Access<'_, Vec<Option<UsageSample>>> {
        Box::pin(ready(Ok(vec![Some(UsageSample::new(Duration::ZERO, MEMORY)); nodes.len()])))
    }

    fn remove_logs(&self, _: &LogicalNodeId, _: Fence) {
        self.called("remove_logs", ());
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.answer("close workloads", ())
    }
}

impl Backend for Cloud {
    fn address(&self) -> String {
        "memory".to_owned()
    }

    fn description(&self) -> String {
        "a cloud in memory".to_owned()
    }

    fn always_has_id(&self) -> bool {
        true
    }

    fn id(&self, _: Uuid) -> Effect<'_, Option<String>> {
        self.answer("backend id", Ok(Some("account".to_owned())))
    }
}

impl ImageStore for Cloud {
    fn images(&self, _: Uuid) -> BoxFuture<'_, Vec<Result<StoredImage, AccessError>>> {
        let mut unused = StoredImage::default();
        (unused.id, unused.origin) = (Some("sha256:old".to_owned()), ImageOrigin::Pulled);
        Box::pin(ready(vec![Ok(unused)]))
    }

    fn remove_image(&self, _: Uuid, _: &StoredImage) -> Access<'_, ()> {
        self.answer("remove_image", Ok(()))
    }
}

impl ResourceHandler for Cloud {
    fn ensure(&self, _: &ResourceCall) -> Effect<'_, ProviderMetadata> {
        self.answer("ensure volume", Ok(ProviderMetadata::default()))
    }

    fn inspect(&self, _: &ResourceCall) -> BoxFuture<'_, ResourceInspection> {
        let calls = self.calls();
        let exists = calls.contains("ensure volume") && !calls.contains("remove volume");
        Box::pin(ready(if exists {
            ResourceInspection::Present
        } else {
            ResourceInspection::Absent
        }))
    }

    fn remove(&self, _: &ResourceCall) -> Effect<'_, ()> {
        self.answer("remove volume", Ok(()))
    }
}
