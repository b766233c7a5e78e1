//! The same backend behind the single `Provider` trait, with a host.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use executor::plugin::{
    Backend, BoxFuture, Capabilities, EffectContext, ExecCall, ExecIo, Exit, ImageAnswer, ImageAsk,
    ImageStore, Leased, LogRequest, LogSender, NodeRef, ProbeAsk, Provider, ProviderPlugin,
    ProvisionPlugin, PullProgress, ResourceDirectory, ResourceHandler, SessionSink, Sites,
    StartRequest, Stopped, UsageSample, Warning,
};
use reconciler_core::{
    effect::{EffectFailure, ExitStatus, HookRun, Inspection, Listing, NodeRequest},
    id::{AttemptId, Fence, LogicalNodeId, ResourceKind, RevisionDigest, Uuid},
    observed::{Endpoint, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};
use tokio::sync::Notify;

use super::cloud::{Access, Cloud, Effect};

pub(super) const HOST: &str = "rack";

pub(super) struct Direct {
    pub(super) cloud: Arc<Cloud>,
    pub(super) capabilities: Capabilities,
}

/// Defines each method as a call of the plugin's method after the `=`.
macro_rules! forward {
    ($(fn $name:ident$(<$life:lifetime>)?($($argument:ident: $type:ty),*) -> $result:ty = $target:path;)*) => {
        $(fn $name$(<$life>)?(&$($life)? self, $($argument: $type),*) -> $result {
            $target(&*self.cloud, $($argument),*)
        })*
    };
}

impl Provider for Direct {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn sites(&self) -> Option<&dyn Sites> {
        Some(self)
    }

    fn cancel_bootstrap<'a>(
        &'a self,
        context: &'a EffectContext,
        lease: &'a LeaseFacts,
        workload: &'a ProviderMetadata,
        grace: Duration,
    ) -> BoxFuture<'a, Result<(), EffectFailure>> {
        Box::pin(async move { self.stop_workload(context, lease, workload, grace).await.map(drop) })
    }

    forward! {
        fn create_lease<'a>(context: &'a EffectContext, node: &'a NodeRequest)
            -> Effect<'a, Leased> = Cloud::create_lease;
        fn lookup_endpoint<'a>(context: &'a EffectContext, lease: &'a LeaseFacts)
            -> Effect<'a, Option<Endpoint>> = Cloud::lookup_endpoint;
        fn list_owned(run: Uuid) -> BoxFuture<'_, Listing> = Cloud::list_owned;
        fn inspect<'a>(run: Uuid, slot: &'a LogicalNodeId, attempt: AttemptId, lease: Option<&'a LeaseFacts>)
            -> BoxFuture<'a, Inspection> = ProviderPlugin::inspect;
        fn destroy_lease<'a>(context: &'a EffectContext, lease: &'a LeaseFacts)
            -> Effect<'a, ()> = Cloud::destroy_lease;
        fn start_bootstrap<'a>(context: &'a EffectContext, start: &'a StartRequest, sink: SessionSink)
            -> Effect<'a, ProviderMetadata> = Cloud::start_workload;
        fn stop_workload<'a>(
            context: &'a EffectContext, lease: &'a LeaseFacts, workload: &'a ProviderMetadata, grace: Duration
        ) -> Effect<'a, Stopped> = Cloud::stop_workload;
        fn complete_bootstrap<'a>(context: &'a EffectContext, lease: &'a LeaseFacts, workload: &'a ProviderMetadata)
            -> Effect<'a, ()> = Cloud::complete_bootstrap;
        fn run_hook<'a>(context: &'a EffectContext, hook: &'a HookRun) -> Effect<'a, ()> = Cloud::run_hook;
        fn probe<'a>(probe: &'a ProbeAsk) -> BoxFuture<'a, ProbeAnswer> = Cloud::probe;
        fn watch(lease: &LeaseFacts, workload: &ProviderMetadata)
            -> Option<BoxFuture<'static, Exit>> = ProvisionPlugin::watch;
        fn backend() -> Option<&dyn Backend> = Cloud::backend;
        fn image<'a>(request: &'a ImageAsk) -> BoxFuture<'a, ImageAnswer> = Cloud::image;
        fn retain_images(run: Uuid, used: &BTreeSet<RevisionDigest>) -> () = Cloud::retain_images;
        fn image_store() -> Option<&dyn ImageStore> = Cloud::image_store;
        fn pulls() -> Vec<PullProgress> = Cloud::pulls;
        fn warnings(run: Uuid) -> BoxFuture<'_, Option<Vec<Warning>>> = Cloud::warnings;
        fn warnings_stale() -> Option<Arc<Notify>> = Cloud::warnings_stale;
        fn logs<'a>(request: &'a LogRequest, sender: LogSender) -> Access<'a, ()> = Cloud::logs;
        fn exec<'a>(call: &'a ExecCall, io: ExecIo) -> Access<'a, ExitStatus> = Cloud::exec;
        fn usage<'a>(nodes: &'a [NodeRef]) -> Access<'a, Vec<Option<UsageSample>>> = Cloud::usage;
        fn forget(slot: &LogicalNodeId, fence: Fence) -> () = Cloud::remove_logs;
        fn resource_handler(kind: ResourceKind) -> Option<&dyn ResourceHandler> = Cloud::resource_handler;
        fn set_resources(directory: ResourceDirectory) -> () = Cloud::set_resources;
        fn close() -> BoxFuture<'_, ()> = ProviderPlugin::close;
    }
}

impl Sites for Direct {
    fn states(&self) -> BTreeMap<String, Option<Redacted>> {
        self.cloud.called("site states", [(HOST.to_owned(), None)].into())
    }

    fn locate(&self, _: AttemptId, host: &str) {
        assert_eq!(host, HOST);
    }
}
