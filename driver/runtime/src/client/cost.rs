//! Reads the cost of a run, with or without a driver.

use checkpoint::{local::paths::StatePaths, read_journal, store::OpenError};
use driver_api::CallError;
use driver_controller::{clock::system_clock, snapshot::cost::cost_view};
use driver_protocol::CostView;

use super::{
    connection::DriverClient,
    offline::{Offline, OfflineError},
};

impl DriverClient {
    /// Returns the hourly price, the spend and the limits, or `None` for a run that has none.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn cost(&self) -> Result<Option<CostView>, CallError> {
        match self {
            Self::Embedded(handle) => Ok(handle.published().borrow().cost(system_clock()())),
            Self::Attached(client) => client.cost().await,
        }
    }
}

impl Offline {
    /// Like [`DriverClient::cost`], from the journal. It reads no node records.
    ///
    /// # Errors
    /// Fails if the journal exists and cannot be read.
    pub fn cost(paths: &StatePaths) -> Result<Option<CostView>, OfflineError> {
        let reader = match read_journal(paths.dir()) {
            Err(OpenError::Missing { .. }) => return Ok(None),
            reader => reader?,
        };
        let Some(row) = reader.shape()? else { return Ok(None) };
        Ok(cost_view(&reader.ledger()?, &row.shape, false, system_clock()()))
    }
}
