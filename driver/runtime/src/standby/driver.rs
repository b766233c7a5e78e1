//! A driver that waits for its turn to lead.

use checkpoint::etcd::Cluster;
use driver_api::Listen;
use driver_controller::options::Options;
use driver_event_loop::providers::{StartError, build_unguarded};
use driver_mailbox::drivers::read_etcd;
use executor_proxy::service::StandbyServices;

use crate::standby::follow::Tasks;

/// Keeps this machine's copy of the journal current, and serves the run's services from it. On the
/// network it serves health and metrics, and names the leader. It changes no node.
pub struct Standby {
    cluster: Cluster,
    tasks: Tasks,
}

impl Standby {
    /// Starts the work in the background. Call it within a Tokio runtime.
    ///
    /// # Errors
    /// Fails if a provider cannot be built.
    pub fn start(
        options: &Options,
        cluster: &Cluster,
        listen: Option<Listen>,
    ) -> Result<Self, StartError> {
        let services = StandbyServices::new(options.paths.services(), build_unguarded(options)?);
        Ok(Self { cluster: cluster.clone(), tasks: Tasks::spawn(cluster, services, listen) })
    }

    /// Ends the work. The proxies keep running.
    pub async fn stop(self) {
        self.tasks.stop().await;
    }

    /// Like [`stop`](Self::stop), for a standby that has won the election. It counts the failover.
    pub async fn take_over(self) {
        self.tasks.stop().await;
        if let Err(error) = read_etcd(&self.cluster, Cluster::count_failover).await {
            tracing::warn!(%error, "cannot count the failover");
        }
    }
}
