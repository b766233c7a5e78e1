//! Asks a driver whether its traces reach the collector.

use driver_api::CallError;
use driver_protocol::TraceExportView;

use crate::client::connection::DriverClient;

impl DriverClient {
    /// Returns the state of the export, or `None` if the driver's environment names no collector.
    ///
    /// # Errors
    /// Fails if the driver does not respond.
    pub async fn trace_export(&self) -> Result<Option<TraceExportView>, CallError> {
        match self {
            Self::Embedded(handle) => Ok(handle.trace_export()),
            Self::Attached(client) => client.trace_export().await,
        }
    }
}
