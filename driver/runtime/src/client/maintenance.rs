//! Reads the maintenance windows of a run, with or without a driver.

use checkpoint::{local::paths::StatePaths, read_journal, store::OpenError};
use driver_api::CallError;
use driver_controller::{clock::system_clock, snapshot::maintenance::maintenance_view};
use driver_protocol::MaintenanceView;

use crate::client::{
    connection::DriverClient,
    offline::{Offline, OfflineError},
};

impl DriverClient {
    /// Returns the maintenance windows and the deferred change, or `None` for a run without windows.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn maintenance(&self) -> Result<Option<MaintenanceView>, CallError> {
        match self {
            Self::Embedded(handle) => Ok(handle.published().borrow().maintenance(system_clock()())),
            Self::Attached(client) => client.maintenance().await,
        }
    }
}

impl Offline {
    /// Like [`DriverClient::maintenance`], from the journal.
    ///
    /// # Errors
    /// Fails if the journal exists and cannot be read.
    pub fn maintenance(paths: &StatePaths) -> Result<Option<MaintenanceView>, OfflineError> {
        let reader = match read_journal(paths.dir()) {
            Err(OpenError::Missing { .. }) => return Ok(None),
            reader => reader?,
        };
        Ok(reader.shape()?.and_then(|row| maintenance_view(&row.shape, system_clock()())))
    }
}
