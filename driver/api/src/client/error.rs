//! The error type of the API client.

use std::io;

use driver_protocol::Refusal;

/// An error from a request to a driver.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The driver refused the request and changed nothing.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The driver could not be reached, or did not respond.
    #[error("cannot reach the driver at {place}")]
    Socket {
        /// The socket path or URL.
        place: String,
        /// The underlying error.
        #[source]
        source: io::Error,
    },
    /// The TLS handshake failed, because one side does not trust the other.
    #[error("cannot verify the driver at {place}: {why}")]
    Untrusted {
        /// The driver's URL.
        place: String,
        /// The reason for the failure.
        why: String,
    },
    /// The connection was lost. A requested change may or may not have been applied.
    #[error("lost the connection to the driver; the outcome of the request is unknown")]
    Broken(#[source] hyper::Error),
    /// The response could not be parsed, for example because the driver has another version.
    #[error("cannot parse the driver's response")]
    Answer(#[source] serde_json::Error),
    /// The request could not be built.
    #[error("cannot build the request")]
    Call(#[source] axum::http::Error),
}
