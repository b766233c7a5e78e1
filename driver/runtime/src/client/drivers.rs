//! Reads the leader and the standbys of a run in etcd.

use checkpoint::etcd::{Drivers, Member};
use driver_api::CallError;
use driver_controller::snapshot::published::Snapshot;
use driver_protocol::DriverView;
use reconciler_core::{
    id::{RunName, Uuid},
    time::Timestamp,
};

use super::{connection::DriverClient, offline::Offline};

impl DriverClient {
    /// Returns the leader and the standbys, or `None` for a run that is not in etcd.
    ///
    /// # Errors
    /// Fails if the driver or etcd does not respond.
    pub async fn drivers(&self) -> Result<Option<Drivers>, CallError> {
        match self {
            Self::Embedded(handle) => Ok(handle.drivers().await?),
            Self::Attached(client) => client.drivers().await,
        }
    }
}

impl Offline {
    /// Returns the journaled state of a run that `leader` supervises from another machine.
    pub fn led_by(&self, leader: &Member, run: &RunName, uuid: Uuid, now: Timestamp) -> Snapshot {
        let since = self.recovered.previous_owner.as_ref().map_or(leader.since, |it| it.started);
        let (fence, version) = (self.recovered.fence, String::new());
        let driver = Some(DriverView { pid: leader.pid, since, fence, version });
        Snapshot { driver, observed: true, driving: true, ..self.published(run, uuid, now) }
    }
}
