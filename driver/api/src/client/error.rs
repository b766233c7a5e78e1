//! The error type of the API client.

use std::io;

use driver_protocol::{Refusal, RefusalCode, released};

/// An error from a request to a driver.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The driver refused the request and changed nothing.
    #[error(transparent)]
    Refused(#[from] released::Refusal),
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

/// An error from a request to a driver. Unlike [`CallError`], it keeps the code of a refusal.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// No usable response arrived. This is never [`CallError::Refused`].
    #[error(transparent)]
    Failed(CallError),
}

impl RequestError {
    /// Parses the body of an error response.
    pub(crate) fn refused(body: &[u8]) -> Self {
        serde_json::from_slice(body)
            .map_or_else(|error| CallError::Answer(error).into(), Self::Refused)
    }

    /// The code, if the driver refused the request.
    pub const fn code(&self) -> Option<&RefusalCode> {
        match self {
            Self::Refused(refusal) => Some(&refusal.code),
            Self::Failed(_) => None,
        }
    }
}

impl From<CallError> for RequestError {
    fn from(error: CallError) -> Self {
        if let CallError::Refused(refusal) = error {
            return Self::Refused(refusal.into());
        }
        Self::Failed(error)
    }
}

impl From<RequestError> for CallError {
    fn from(error: RequestError) -> Self {
        match error {
            RequestError::Refused(refusal) => refusal.into(),
            RequestError::Failed(error) => error,
        }
    }
}

impl From<Refusal> for CallError {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal.into())
    }
}
