//! The public type of the process provider.

use std::{
    net::IpAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use executor_plugin::{
    Abilities, Backend, BoxFuture, Capabilities, CompositeProvider, EffectContext, Exit, Leased,
    ProbeCall, Provider, ProviderEnv, ResourceDirectory, SessionSink, StartRequest, Stopped,
};
use reconciler_model::{
    desired::NodeSpec,
    effect::{EffectFailure, HookRun, Inspection, Listing, NodeRequest},
    id::{AttemptId, Fence, LogicalNodeId, Uuid},
    observed::{Endpoint, LeaseFacts, ProbeAnswer, ProviderMetadata},
    redact::Redacted,
};

use super::{factory::Options, logs::files, plugin::ProcessPlugin};

/// Runs nodes as local processes, each in its own session so that it survives the driver.
#[derive(Debug)]
pub struct ProcessProvider(CompositeProvider<ProcessPlugin, ProcessPlugin>);

impl ProcessProvider {
    /// Creates a provider. Nothing is written to disk before the first lease.
    pub fn new(env: ProviderEnv, log_max_bytes: u64) -> Self {
        Self::with_options(env, Options { log_max_bytes, gpus: None, inherits_env: false })
    }

    pub(crate) fn with_options(env: ProviderEnv, options: Options) -> Self {
        let plugin = Arc::new(ProcessPlugin::new(env, options));
        Self(CompositeProvider::new(Arc::clone(&plugin), plugin))
    }

    /// Returns the log files of a slot, oldest attempt first. Works without a running provider.
    pub fn log_paths(state_dir: &Path, slot: &LogicalNodeId) -> Vec<PathBuf> {
        files::log_paths(state_dir, slot)
    }
}

/// Implements each method by calling the same method of `self.0`.
macro_rules! delegate {
    ($(
        fn $name:ident $(<$lt:lifetime>)? (&$($self_lt:lifetime)? self $(, $arg:ident: $ty:ty)*)
        $(-> $ret:ty)?;
    )*) => {$(
        fn $name $(<$lt>)? (&$($self_lt)? self $(, $arg: $ty)*) $(-> $ret)? {
            self.0.$name($($arg),*)
        }
    )*};
}

impl Provider for ProcessProvider {
    delegate! {
        fn capabilities(&self) -> &Capabilities;
        fn abilities(&self) -> Abilities<'_>;
        fn is_cheap_to_inspect(&self) -> bool;
        fn backend(&self) -> Option<&dyn Backend>;
        fn recognizes(&self, lease: &LeaseFacts) -> bool;
        fn create_lease<'a>(
            &'a self, ctx: &'a EffectContext, request: &'a NodeRequest
        ) -> BoxFuture<'a, Result<Leased, EffectFailure>>;
        fn lookup_endpoint<'a>(
            &'a self, ctx: &'a EffectContext, lease: &'a LeaseFacts
        ) -> BoxFuture<'a, Result<Option<Endpoint>, EffectFailure>>;
        fn list_owned(&self, run: Uuid) -> BoxFuture<'_, Listing>;
        fn inspect<'a>(
            &'a self,
            run: Uuid,
            slot: &'a LogicalNodeId,
            attempt: AttemptId,
            lease: Option<&'a LeaseFacts>
        ) -> BoxFuture<'a, Inspection>;
        fn destroy_lease<'a>(
            &'a self, ctx: &'a EffectContext, lease: &'a LeaseFacts
        ) -> BoxFuture<'a, Result<(), EffectFailure>>;
        fn start_bootstrap<'a>(
            &'a self, ctx: &'a EffectContext, start: &'a StartRequest, sink: SessionSink
        ) -> BoxFuture<'a, Result<ProviderMetadata, EffectFailure>>;
        fn cancel_bootstrap<'a>(
            &'a self,
            ctx: &'a EffectContext,
            lease: &'a LeaseFacts,
            workload: &'a ProviderMetadata,
            grace: Duration
        ) -> BoxFuture<'a, Result<(), EffectFailure>>;
        fn stop_workload<'a>(
            &'a self,
            ctx: &'a EffectContext,
            lease: &'a LeaseFacts,
            workload: &'a ProviderMetadata,
            grace: Duration
        ) -> BoxFuture<'a, Result<Stopped, EffectFailure>>;
        fn complete_bootstrap<'a>(
            &'a self, ctx: &'a EffectContext, lease: &'a LeaseFacts, workload: &'a ProviderMetadata
        ) -> BoxFuture<'a, Result<(), EffectFailure>>;
        fn run_hook<'a>(
            &'a self, ctx: &'a EffectContext, run: &'a HookRun
        ) -> BoxFuture<'a, Result<(), EffectFailure>>;
        fn probe<'a>(&'a self, call: &'a ProbeCall) -> BoxFuture<'a, ProbeAnswer>;
        fn host_address<'a>(
            &'a self, spec: &'a NodeSpec
        ) -> BoxFuture<'a, Result<IpAddr, EffectFailure>>;
        fn relay(&self) -> Option<Duration>;
        fn port_address<'a>(
            &'a self, lease: &'a LeaseFacts, endpoint: &'a Endpoint, port: u16
        ) -> BoxFuture<'a, Result<(String, u16), Redacted>>;
        fn watch(
            &self, lease: &LeaseFacts, workload: &ProviderMetadata
        ) -> Option<BoxFuture<'static, Exit>>;
        fn forget(&self, slot: &LogicalNodeId, fence: Fence);
        fn serves(&self, slot: &LogicalNodeId, attempt: AttemptId);
        fn set_resources(&self, resources: ResourceDirectory);
        fn close(&self) -> BoxFuture<'_, ()>;
    }
}
