//! A stream of the output of nodes, wherever it is read.

use driver_api::{CallError, RemoteLogs};
use executor_logs::{LogBatch, LogQuery, LogReader};

use super::connection::DriverClient;

/// The merged output of nodes. Dropping it stops the reading.
#[derive(Debug)]
pub struct LogStream(Inner);

#[derive(Debug)]
enum Inner {
    Local(LogReader),
    Remote(Box<RemoteLogs>),
}

impl LogStream {
    pub(super) const fn local(reader: LogReader) -> Self {
        Self(Inner::Local(reader))
    }

    /// Returns the next lines, or `None` after the last. A stream that follows ends with its driver.
    ///
    /// Dropping the future loses nothing.
    pub async fn next(&mut self) -> Option<Result<LogBatch, CallError>> {
        match &mut self.0 {
            Inner::Local(reader) => reader.next().await.map(Ok),
            Inner::Remote(remote) => remote.next().await.transpose(),
        }
    }
}

impl DriverClient {
    /// Starts reading the output of nodes.
    ///
    /// # Errors
    /// Fails if a subject does not exist, the query is invalid, or the driver does not respond.
    pub async fn logs(&self, query: LogQuery) -> Result<LogStream, CallError> {
        Ok(LogStream(match self {
            Self::Embedded(handle) => Inner::Local(handle.logs(query)?),
            Self::Attached(client) => Inner::Remote(Box::new(client.logs(&query).await?)),
        }))
    }
}
