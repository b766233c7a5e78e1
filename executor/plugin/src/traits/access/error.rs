//! The error of a call for logs, a command or usage.

use reconciler_core::redact::Redacted;
use serde::{Deserialize, Serialize};

use crate::traits::BoxFuture;

/// The reason why a node's logs, a command in it or its usage are not available.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum AccessError {
    /// The provider does not have this feature.
    #[error("the provider does not support this")]
    Unsupported,
    /// The provider tried and failed.
    #[error("{0}")]
    Failed(Redacted),
}

impl AccessError {
    /// A failure with the text of `why`.
    pub fn failed(why: impl std::fmt::Display) -> Self {
        Self::Failed(Redacted::new(&why.to_string()))
    }
}

pub(in crate::traits) fn unsupported<'a, T: Send + 'a>() -> BoxFuture<'a, Result<T, AccessError>> {
    Box::pin(std::future::ready(Err(AccessError::Unsupported)))
}
