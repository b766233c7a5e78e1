//! One interface to a driver, whether it runs in this process or behind a socket.

use std::sync::Arc;

use driver_api::{CallError, Client, RequestError, Watch, wire::PruneCall};
use driver_mailbox::{
    doctor::{Call, Progress},
    handle::Handle,
};
use driver_protocol::{
    PrunedView, ReleaseView, RunView,
    data_task::{self, DataCall, DataProgress},
    released,
};
use reconciler_core::id::{PassNumber, PlanHash};

use super::watcher::Watcher;

/// A client of a driver. Front ends use only this type.
#[derive(Clone, Debug)]
pub enum DriverClient {
    /// The driver runs in this process.
    Embedded(Handle),
    /// The driver is reached through its API.
    Attached(Client),
}

impl DriverClient {
    /// Returns the state of the run. With `after`, first waits for a later pass or a timeout.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn view(
        &self,
        after: Option<PassNumber>,
    ) -> Result<Arc<released::RunView>, CallError> {
        Ok(Arc::new(Arc::unwrap_or_clone(self.run_view(after).await?).into()))
    }

    #[doc(hidden)]
    pub async fn run_view(&self, after: Option<PassNumber>) -> Result<Arc<RunView>, CallError> {
        match self {
            Self::Embedded(handle) => {
                let mut published = handle.published();
                if let Some(after) = after {
                    // After the timeout, return the current state, as the API does.
                    let next_pass = published.wait_for(|p| p.pass() != after);
                    drop(tokio::time::timeout(std::time::Duration::from_secs(10), next_pass).await);
                }
                let latest = published.borrow().clone();
                Ok(Arc::new(latest.run_view()))
            }
            Self::Attached(client) => client.run_view(after).await.map(Arc::new),
        }
    }

    /// Starts watching the run.
    pub fn watch(&self) -> Watcher {
        match self {
            Self::Embedded(handle) => Watcher::embedded(handle.published()),
            Self::Attached(client) => Watcher::attached(Watch::new(client.clone())),
        }
    }

    /// Describes the holds on a slot or group, and ends them if `confirm` is their hash.
    ///
    /// # Errors
    /// Fails if the driver refuses or does not respond.
    pub async fn release(
        &self,
        subject: String,
        confirm: Option<PlanHash>,
    ) -> Result<ReleaseView, CallError> {
        match self {
            Self::Embedded(handle) => Ok(handle.release(subject, confirm).await?),
            Self::Attached(client) => client.release(subject, confirm).await,
        }
    }

    /// Begins, follows or cancels a backup, a restore or a deletion of slot data.
    #[doc(hidden)]
    pub async fn data_task(&self, call: DataCall) -> Result<DataProgress, RequestError> {
        match self {
            Self::Embedded(handle) => Ok(handle.data_task(call).await?),
            Self::Attached(client) => client.change(data_task::PATH, &call).await,
        }
    }

    #[doc(hidden)]
    pub async fn doctor(&self, call: &Call) -> Result<Progress, RequestError> {
        match self {
            Self::Embedded(handle) => Ok(handle.doctor(call.clone()).await?),
            Self::Attached(client) => client.doctor(call).await,
        }
    }

    /// Removes the unused images of the listing that has `hash`. The events name `who`.
    ///
    /// # Errors
    /// Fails, and removes nothing, if other images are unused by now. Also fails if the driver
    /// stops.
    pub async fn prune_images(&self, hash: PlanHash, who: String) -> Result<PrunedView, CallError> {
        match self {
            Self::Embedded(handle) => Ok(handle.prune_images(hash, &who).await?),
            Self::Attached(client) => {
                Ok(client.change("/v1/images/prune", &PruneCall { hash, who }).await?)
            }
        }
    }
}
