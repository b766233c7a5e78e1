//! Lets a run end after its backend has gone for good, as a deleted cluster has.
//!
//! Only an operator can know that. From then on the backend counts as empty, until the provider
//! reaches one again. Nodes that turn up then are orphans.

use std::{
    future::ready,
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use executor_plugin::{
    BoxFuture, Capabilities, EffectContext, Exit, Leased, Provider, SessionSink, StartRequest,
};
use reconciler_core::{
    effect::{Certainty, EffectFailure, FailureClass, Inspection, Listing, NodeRequest},
    id::{AttemptId, LogicalNodeId, ProviderName, Uuid},
    observed::{Endpoint, LeaseFacts, ProviderMetadata},
    redact::Redacted,
};

use super::{checks::paused, guard::Guard, record::Record};
use crate::options::Options;

/// The time for which a backend that did not answer is not asked again.
const RECHECK: Duration = Duration::from_secs(10);
/// The longest wait for its answer.
const PATIENCE: Duration = Duration::from_secs(5);

impl Guard {
    /// True if the backend is recorded as gone. This asks nobody.
    pub(super) fn was_gone(&self) -> bool {
        self.binding().record.as_ref().is_some_and(|record| record.is_gone)
    }

    /// Takes over a confirmation that a command has written while this driver runs.
    pub(super) fn reread_gone(&self) {
        if self.provider.backend().is_some()
            && !self.was_gone()
            && let Some(record) =
                Record::read(&self.documents, &self.name).filter(|record| record.is_gone)
        {
            self.binding().record = Some(record);
        }
    }

    /// True if the backend is recorded as gone, and still does not answer.
    pub(super) async fn is_gone(&self) -> bool {
        if !self.was_gone() {
            return false;
        }
        let mut asked = self.last_silence.lock().await;
        if !self.was_gone() || asked.is_some_and(|at| at.elapsed() < RECHECK) {
            return self.was_gone();
        }
        let answers = async {
            let listing = self.provider.list_owned(self.run).await;
            !matches!(listing, Listing::Unknown(_)) && self.identify(Instant::now()).await.is_ok()
        };
        if tokio::time::timeout(PATIENCE, answers).await == Ok(true) {
            let record = {
                let binding = self.binding();
                if binding.check().is_ok() {
                    binding.wanted_record()
                } else {
                    binding.confirmed_record()
                }
            };
            if self.save(record).await.is_ok() {
                return false;
            }
        }
        *asked = Some(Instant::now());
        true
    }

    /// Records that the backend is gone. Returns the generation.
    pub(super) fn confirm_gone(&self) -> io::Result<u64> {
        let binding = self.binding();
        let record = binding.record.clone().unwrap_or_else(|| binding.wanted_record());
        let record = Record { is_gone: true, ..record };
        record.write(&self.documents, &self.name).map(|()| record.generation)
    }

    pub(super) fn gone_reason(&self) -> Redacted {
        format!("the backend of provider `{}` is gone, and no other answers", self.name).into()
    }

    /// The result of an effect on a lease of a backend that is gone.
    pub(super) fn lease_is_gone(&self) -> EffectFailure {
        let (certainty, class) = (Certainty::Definite, FailureClass::NotFound);
        EffectFailure { certainty, class, message: self.gone_reason() }
    }
}

/// True if an operator has confirmed that the backend of `provider` is gone.
pub fn is_confirmed_gone(options: &Options, provider: &ProviderName) -> bool {
    Record::read(&options.documents(), provider).is_some_and(|record| record.is_gone)
}

/// A substitute for a provider that cannot be built because its backend is gone, as when a kubeconfig
/// has lost its context. Every call fails with `why`.
pub fn unbuilt_provider(capabilities: Capabilities, why: &str) -> Arc<dyn Provider> {
    Arc::new(Unbuilt { capabilities, why: Redacted::new(why) })
}

struct Unbuilt {
    capabilities: Capabilities,
    why: Redacted,
}

type Effect<'a, T> = BoxFuture<'a, Result<T, EffectFailure>>;

impl Unbuilt {
    fn fail<'a, T: Send + 'a>(&self) -> Effect<'a, T> {
        Box::pin(ready(Err(paused(self.why.clone()))))
    }
}

impl executor_plugin::Backend for Unbuilt {
    fn address(&self) -> String {
        String::new()
    }

    fn description(&self) -> String {
        "no backend".to_owned()
    }

    fn always_has_id(&self) -> bool {
        true
    }

    fn id(&self, _: Uuid) -> Effect<'_, Option<String>> {
        self.fail()
    }
}

impl Provider for Unbuilt {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn backend(&self) -> Option<&dyn executor_plugin::Backend> {
        Some(self)
    }

    fn create_lease<'a>(&'a self, _: &'a EffectContext, _: &'a NodeRequest) -> Effect<'a, Leased> {
        self.fail()
    }

    fn lookup_endpoint<'a>(
        &'a self,
        _: &'a EffectContext,
        _: &'a LeaseFacts,
    ) -> Effect<'a, Option<Endpoint>> {
        self.fail()
    }

    fn list_owned(&self, _: Uuid) -> BoxFuture<'_, Listing> {
        Box::pin(ready(Listing::Unknown(self.why.clone())))
    }

    fn inspect<'a>(
        &'a self,
        _: Uuid,
        _: &'a LogicalNodeId,
        _: AttemptId,
        _: Option<&'a LeaseFacts>,
    ) -> BoxFuture<'a, Inspection> {
        Box::pin(ready(Inspection::Unknown { why: self.why.clone() }))
    }

    fn destroy_lease<'a>(&'a self, _: &'a EffectContext, _: &'a LeaseFacts) -> Effect<'a, ()> {
        self.fail()
    }

    fn start_bootstrap<'a>(
        &'a self,
        _: &'a EffectContext,
        _: &'a StartRequest,
        _: SessionSink,
    ) -> Effect<'a, ProviderMetadata> {
        self.fail()
    }

    fn cancel_bootstrap<'a>(
        &'a self,
        _: &'a EffectContext,
        _: &'a LeaseFacts,
        _: &'a ProviderMetadata,
        _: Duration,
    ) -> Effect<'a, ()> {
        self.fail()
    }

    fn complete_bootstrap<'a>(
        &'a self,
        _: &'a EffectContext,
        _: &'a LeaseFacts,
        _: &'a ProviderMetadata,
    ) -> Effect<'a, ()> {
        self.fail()
    }

    fn watch(&self, _: &LeaseFacts, _: &ProviderMetadata) -> Option<BoxFuture<'static, Exit>> {
        None
    }
}
