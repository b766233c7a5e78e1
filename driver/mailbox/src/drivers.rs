//! Reads from etcd within a deadline.

use std::time::Duration;

use checkpoint::etcd::{Cluster, EtcdError};
use driver_protocol::{Refusal, RefusalKind, refusal::refuse};
use executor_util::task::spawn_blocking;

/// How long a client waits for etcd.
const READ_TIME: Duration = Duration::from_secs(3);

/// Calls `read` on a blocking thread.
pub async fn read_etcd<T: Send + 'static>(
    cluster: &Cluster,
    read: impl FnOnce(&Cluster) -> Result<T, EtcdError> + Send + 'static,
) -> Result<T, Refusal> {
    let cluster = cluster.clone();
    let task = spawn_blocking(move || read(&cluster));
    match tokio::time::timeout(READ_TIME, task).await {
        Ok(Ok(read)) => read.map_err(|error| refuse(RefusalKind::Unavailable, error.to_string())),
        Ok(Err(_)) | Err(_) => Err(refuse(RefusalKind::Unavailable, "etcd does not respond")),
    }
}
