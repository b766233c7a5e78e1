//! Reads the leader and the standbys from etcd, within a deadline.

use std::time::Duration;

use checkpoint::etcd::{Cluster, Drivers, EtcdError};
use driver_protocol::{Refusal, RefusalKind, refusal::refuse};

use super::handle::Handle;

/// How long a client waits for etcd.
const READ_TIME: Duration = Duration::from_secs(3);

impl Handle {
    /// The drivers of a run in etcd, or `None` for another run.
    #[doc(hidden)]
    pub async fn drivers(&self) -> Result<Option<Drivers>, Refusal> {
        let Some(cluster) = &self.reach().cluster else { return Ok(None) };
        read_etcd(cluster, Cluster::drivers).await.map(Some)
    }
}

/// Calls `read` on a blocking thread.
pub async fn read_etcd<T: Send + 'static>(
    cluster: &Cluster,
    read: impl FnOnce(&Cluster) -> Result<T, EtcdError> + Send + 'static,
) -> Result<T, Refusal> {
    let cluster = cluster.clone();
    let task = tokio::task::spawn_blocking(move || read(&cluster));
    match tokio::time::timeout(READ_TIME, task).await {
        Ok(Ok(read)) => read.map_err(|error| refuse(RefusalKind::Unavailable, error.to_string())),
        Ok(Err(_)) | Err(_) => Err(refuse(RefusalKind::Unavailable, "etcd does not respond")),
    }
}
