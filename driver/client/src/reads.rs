//! Sends queries to a driver, and has the public method for each released one.

use std::error::Error;

use driver_api::{CallError, RequestError, query::Answer};
use driver_protocol::{
    BundleView, CostView, Drivers, HostView, ImagesView, LimitsView, MaintenanceView, OrphansView,
    OutputView, ResourceView, TraceExportView, UsageView,
    query::{self, Queryable},
    released,
};
use executor_plugin::{BoxFuture, PullProgress};
use reconciler_core::{id::LogicalNodeId, image::ImageLease, supply::ImageVerdict};

use super::connection::DriverClient;

impl<Q: Answer> Queryable<Q> for DriverClient {
    fn ask(&self, query: Q) -> BoxFuture<'_, Result<Q::Answer, Box<dyn Error + Send + Sync>>> {
        Box::pin(async { Ok(self.query(query).await?) })
    }
}

impl DriverClient {
    /// Returns the driver's answer to `query`.
    #[doc(hidden)]
    pub async fn query<Q: Answer>(&self, query: Q) -> Result<Q::Answer, RequestError> {
        match self {
            Self::Embedded(handle) => Ok(driver_api::query::ask(handle, query).await?),
            Self::Attached(client) => client.query(query).await,
        }
    }

    /// Returns the run's volumes, networks and services.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn resources(&self) -> Result<Vec<ResourceView>, CallError> {
        Ok(self.query(query::Resources).await?)
    }

    /// Returns the image pulls in progress.
    ///
    /// # Errors
    /// Fails if the driver does not respond, or is of release 0.1.
    pub async fn pulls(&self) -> Result<Vec<PullProgress>, CallError> {
        Ok(self.query(query::Pulls).await?)
    }

    /// Explains a slot, or every slot of a group.
    ///
    /// # Errors
    /// Fails if there is no such slot or group, or if the driver does not respond.
    pub async fn explain(&self, subject: &str) -> Result<Vec<released::ExplainView>, CallError> {
        let views = self.query(query::Explain { subject: subject.to_owned() }).await?;
        Ok(views.into_iter().map(Into::into).collect())
    }

    /// Returns the last output that the agent of `slot` reported.
    ///
    /// # Errors
    /// Fails if the slot has no connected agent, or if the driver does not respond.
    pub async fn output(&self, slot: &LogicalNodeId) -> Result<OutputView, CallError> {
        Ok(self.query(query::Output { slot: slot.clone() }).await?)
    }

    /// Returns the hourly price, the spend and the limits, or `None` for a run that has none.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn cost(&self) -> Result<Option<CostView>, CallError> {
        Ok(self.query(query::Cost).await?)
    }

    /// Returns the restart budget and the retention limits.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn limits(&self) -> Result<LimitsView, CallError> {
        Ok(self.query(query::Limits).await?)
    }

    /// Returns the maintenance windows and the deferred change, or `None` for a run without windows.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn maintenance(&self) -> Result<Option<MaintenanceView>, CallError> {
        Ok(self.query(query::Maintenance).await?)
    }

    /// Returns the driver's last verdict on each image that is wanted.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn supply(&self) -> Result<Vec<ImageVerdict>, CallError> {
        Ok(self.query(query::Supply).await?)
    }

    /// Returns the bundles that were made on the driver's machine and still exist, oldest first.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn bundles(&self) -> Result<Vec<BundleView>, CallError> {
        Ok(self.query(query::Bundles).await?)
    }

    /// Asks the engines for the images that the run uses or has pulled.
    ///
    /// # Errors
    /// Fails if the driver does not respond, or is of release 0.1.
    pub async fn images(&self) -> Result<ImagesView, CallError> {
        Ok(self.query(query::Images).await?)
    }

    /// Returns the leases on images, without asking an engine.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn image_leases(&self) -> Result<Vec<ImageLease>, CallError> {
        Ok(self.query(query::ImageLeases).await?)
    }

    /// Returns the hosts of the run's providers.
    ///
    /// # Errors
    /// Fails if the driver does not respond, or is of release 0.1.
    pub async fn hosts(&self) -> Result<Vec<HostView>, CallError> {
        Ok(self.query(query::Hosts).await?)
    }

    /// Returns the orphans that the driver's last listings showed.
    ///
    /// # Errors
    /// Fails if the driver does not respond, or is of release 0.1.
    pub async fn orphans(&self) -> Result<OrphansView, CallError> {
        Ok(self.query(query::Orphans).await?)
    }

    /// Returns the CPU, memory, restarts and uptime of every node and group.
    ///
    /// The first call after a pause takes half a second, because a CPU rate needs two readings.
    ///
    /// # Errors
    /// Fails if the driver does not respond, or is of release 0.1.
    pub async fn usage(&self) -> Result<UsageView, CallError> {
        Ok(self.query(query::Usage).await?)
    }

    /// Returns the text of `GET /metrics`.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn metrics(&self) -> Result<String, CallError> {
        Ok(self.query(query::Metrics).await?)
    }

    /// Returns the leader and the standbys, or `None` for a run that is not in etcd.
    ///
    /// # Errors
    /// Fails if the driver or etcd does not respond.
    pub async fn drivers(&self) -> Result<Option<Drivers>, CallError> {
        Ok(self.query(query::Drivers).await?)
    }

    /// Returns the state of the export, or `None` if the driver's environment names no collector.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn trace_export(&self) -> Result<Option<TraceExportView>, CallError> {
        Ok(self.query(query::TraceExport).await?)
    }
}
