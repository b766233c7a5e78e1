//! Runs a command in a node, through a driver in this process or in another.

use driver_api::{CallError, ExecSession};
use driver_protocol::ExecRequest;
use executor_plugin::ExecIo;

use super::connection::DriverClient;

impl DriverClient {
    /// Journals a command as an event, and returns its streams.
    ///
    /// The command of an embedded driver may outlive that driver. Any other ends with its driver.
    ///
    /// # Errors
    /// Fails if the node is not running, or if the driver refuses or does not respond.
    pub async fn exec(&self, request: ExecRequest) -> Result<ExecSession, CallError> {
        match self {
            Self::Embedded(handle) => {
                let (io, input, output) = ExecIo::channels();
                let stop = io.stop.clone();
                let (slot, running) = handle.exec(request, io).await?;
                let status = Box::pin(async move { Ok(running.await?) });
                Ok(ExecSession { slot, input, output, status, stop, non_exhaustive: () })
            }
            Self::Attached(client) => client.exec(&request).await,
        }
    }
}
