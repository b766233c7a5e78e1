//! Passes calls for logs, commands and usage to providers. They take no permit, so a slow one
//! delays no effect.

use std::sync::{Arc, Weak};

use executor_plugin::{AccessError, BoxFuture, ExecCall, ExecIo, Provider};
use reconciler_model::{
    desired::ClusterShape,
    effect::ExitStatus,
    id::{ProviderName, Uuid},
    observed::ClusterState,
    tree::CollectTree as _,
};

use crate::{dispatcher::Dispatcher, shared::Shared};

/// Reaches a dispatcher's providers from any task.
#[derive(Clone, Debug, Default)]
pub struct Access(Weak<Shared>);

impl Access {
    /// The run, or `None` once the dispatcher is gone.
    pub fn run(&self) -> Option<Uuid> {
        Some(self.0.upgrade()?.run)
    }

    /// The provider called `name`.
    ///
    /// # Errors
    /// Fails if there is none, or if the dispatcher is gone.
    pub fn provider(&self, name: &ProviderName) -> Result<Arc<dyn Provider>, AccessError> {
        let shared = self.shared()?;
        let missing = || AccessError::failed(format_args!("provider `{name}` is not declared"));
        Ok(Arc::clone(&shared.providers.get(name).ok_or_else(missing)?.provider))
    }

    /// All providers. Empty once the dispatcher is gone.
    pub fn providers(&self) -> std::collections::BTreeMap<ProviderName, Arc<dyn Provider>> {
        let shared = self.0.upgrade();
        let all = shared.iter().flat_map(|shared| shared.providers.iter());
        all.map(|(name, it)| (name.clone(), Arc::clone(&it.provider))).collect_tree()
    }

    /// Prepares a command for a node, whose environment gets the addresses in `state`.
    /// The command starts when the result is polled, and does not need the dispatcher.
    ///
    /// # Errors
    /// Fails if the provider or an address is missing.
    pub async fn exec(
        &self,
        mut call: ExecCall,
        io: ExecIo,
        state: (ClusterState, Arc<ClusterShape>),
    ) -> Result<BoxFuture<'static, Result<ExitStatus, AccessError>>, AccessError> {
        let provider = self.provider(&call.node.request.spec.provider)?;
        let services = self.shared()?.services.get().cloned();
        if let Some(services) = services {
            let filled = services.fill_at(state, &mut call.node.request).await;
            filled.map_err(|failure| AccessError::Failed(failure.message))?;
        }
        Ok(Box::pin(async move { provider.exec(&call, io).await }))
    }

    fn shared(&self) -> Result<Arc<Shared>, AccessError> {
        self.0.upgrade().ok_or_else(|| AccessError::failed("the driver has stopped"))
    }
}

impl Dispatcher {
    /// A way to read logs and usage, and to run commands in nodes.
    pub fn access(&self) -> Access {
        Access(Arc::downgrade(&self.shared))
    }
}
