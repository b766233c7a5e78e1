//! Finds the handler of a resource, and calls it within a deadline.

use std::{panic::AssertUnwindSafe, sync::Arc, time::Duration};

use driver_controller::{backend::Providers, options::Options};
use executor_plugin::{BoxFuture, ResourceCall, ResourceDirectory, ResourceHandler};
use executor_proxy::service::Services;
use executor_secret::Secrets;
use futures_util::FutureExt as _;
use reconciler_core::{
    durable::Durable,
    effect::{Certainty, EffectFailure, FailureClass},
    id::{Fence, ResourceKind, RunName, Uuid},
    observed::ProviderMetadata,
    redact::Redacted,
    resource::{ResourceAction, ResourceInspection, ResourceRecord},
};
use tokio::time::Instant;

/// The deadline of an inspection. A new driver waits this long at most for its first ones.
const INSPECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The deadline of an effect that does not depend on the amount of data.
const EFFECT_TIMEOUT: Duration = Duration::from_mins(1);
/// The deadline for backing up and deleting data.
const DATA_TIMEOUT: Duration = Duration::from_hours(24);

/// The resource handlers of a run.
pub struct Handlers {
    run: (Uuid, RunName),
    secrets: Secrets,
    providers: Providers,
    /// The handler of services, which live on the driver's machine and belong to no provider.
    services: Services,
    /// The same, except in the simulator.
    pub(super) proxies: Arc<dyn ResourceHandler>,
}

impl Handlers {
    /// Collects the handlers, and gives `directory` to every provider. It does no I/O, because
    /// commands that only plan call it too.
    pub fn new(options: &Options, providers: &Providers, directory: &ResourceDirectory) -> Self {
        for provider in providers.values() {
            provider.set_resources(directory.clone());
        }
        let services = Services::new(options.paths.services(), providers.clone());
        Self {
            run: (options.uuid, options.run.clone()),
            secrets: options.secrets.clone(),
            providers: providers.clone(),
            proxies: Arc::new(services.clone()),
            services,
        }
    }

    /// The handler of services, which also routes their traffic.
    pub(crate) const fn services(&self) -> &Services {
        &self.services
    }

    /// Performs the pending effect of a record.
    pub(super) async fn perform(
        &self,
        intent: Durable<Arc<ResourceRecord>>,
    ) -> Result<ProviderMetadata, EffectFailure> {
        let (fence, record) = (intent.fence(), intent.redeem());
        let ensures = record.pending.as_ref().is_some_and(|it| it.action == ResourceAction::Ensure);
        let failure = |certainty, class, message| EffectFailure { certainty, class, message };
        let handler = self.of(&record);
        let handler =
            handler.map_err(|why| failure(Certainty::Definite, FailureClass::Invalid, why))?;
        let timeout = if record.holds_data() && !ensures { DATA_TIMEOUT } else { EFFECT_TIMEOUT };
        let call = self.call(&record, fence, timeout);
        let effect = async {
            if ensures {
                return handler.ensure(&call).await;
            }
            handler.remove(&call).await.map(|()| ProviderMetadata::default())
        };
        let unknown = |why| Err(failure(Certainty::Ambiguous, FailureClass::Unavailable, why));
        let result = within(timeout, effect).await.unwrap_or_else(unknown);
        result.map_err(|error| EffectFailure { message: self.clean(&error.message), ..error })
    }

    /// Finds out whether a resource exists.
    pub async fn inspect(&self, record: &ResourceRecord, fence: Fence) -> ResourceInspection {
        let call = self.call(record, fence, INSPECT_TIMEOUT);
        let result = match self.of(record) {
            Ok(handler) => within(INSPECT_TIMEOUT, async { handler.inspect(&call).await }).await,
            Err(why) => Err(why),
        };
        let inspection = result.unwrap_or_else(ResourceInspection::Unknown);
        let ResourceInspection::Unknown(why) = &inspection else { return inspection };
        ResourceInspection::Unknown(self.clean(why))
    }

    /// See [`ResourceHandler::watch`].
    pub(super) fn watch(
        &self,
        record: &ResourceRecord,
        fence: Fence,
    ) -> Option<BoxFuture<'static, ()>> {
        self.of(record).ok()?.watch(&self.call(record, fence, INSPECT_TIMEOUT))
    }

    fn of(&self, record: &ResourceRecord) -> Result<&dyn ResourceHandler, Redacted> {
        let kind = record.id.kind;
        let Some(name) = record.spec.provider() else {
            return Ok(if kind == ResourceKind::Dns {
                self.services.dns()
            } else {
                self.proxies.as_ref()
            });
        };
        let Some(provider) = self.providers.get(name) else {
            return Err(format!("provider `{name}` is not declared; add it to the file").into());
        };
        let unsupported = || format!("provider `{name}` has no {}s", kind.as_str()).into();
        provider.resource_handler(kind).ok_or_else(unsupported)
    }

    fn call(&self, record: &ResourceRecord, fence: Fence, timeout: Duration) -> ResourceCall {
        let deadline = (Instant::now() + timeout).into_std();
        ResourceCall::new(self.run.clone(), record.clone(), fence, deadline)
    }

    fn clean(&self, message: &Redacted) -> Redacted {
        Redacted::new(&self.secrets.cleaned(message.as_str()))
    }
}

/// Runs `call`, and returns the reason if it gives no result.
async fn within<T>(timeout: Duration, call: impl Future<Output = T>) -> Result<T, Redacted> {
    match tokio::time::timeout(timeout, AssertUnwindSafe(call).catch_unwind()).await {
        Ok(Ok(result)) => Ok(result),
        Ok(Err(_panic)) => Err(Redacted::new("the handler panicked")),
        Err(_elapsed) => Err(format!("no response within {} s", timeout.as_secs()).into()),
    }
}
