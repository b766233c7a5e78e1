//! Reads the restart budget and the retention of a run, with or without a driver.

use checkpoint::{local::paths::StatePaths, read_journal, store::OpenError};
use driver_api::CallError;
use driver_controller::clock::system_clock;
use driver_protocol::LimitsView;

use crate::client::{
    connection::DriverClient,
    offline::{Offline, OfflineError},
};

impl DriverClient {
    /// Returns the restart budget and the retention limits.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn limits(&self) -> Result<LimitsView, CallError> {
        match self {
            Self::Embedded(handle) => Ok(handle.published().borrow().limits(system_clock()())),
            Self::Attached(client) => client.limits().await,
        }
    }
}

impl Offline {
    /// Like [`DriverClient::limits`], from the journal.
    ///
    /// # Errors
    /// Fails if the journal exists and cannot be read.
    pub fn limits(paths: &StatePaths) -> Result<LimitsView, OfflineError> {
        let reader = match read_journal(paths.dir()) {
            Err(OpenError::Missing { .. }) => return Ok(LimitsView::default()),
            reader => reader?,
        };
        let Some(row) = reader.shape()? else { return Ok(LimitsView::default()) };
        Ok(LimitsView::of(&row.shape, reader.ledger()?.restarts(), system_clock()()))
    }
}
