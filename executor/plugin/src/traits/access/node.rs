//! Names the attempt that a call is about.

use reconciler_model::{
    effect::NodeRequest,
    id::Uuid,
    observed::{Endpoint, LeaseFacts, NodeRecord, ProviderMetadata},
    redact::Redacted,
};
use serde::{Deserialize, Serialize};

use crate::traits::BoxFuture;

/// One attempt of a slot, with everything that its provider needs to find it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NodeRef {
    /// The attempt and its spec.
    pub request: NodeRequest,
    /// Its lease.
    pub lease: LeaseFacts,
    /// Its address, if it has one yet.
    pub endpoint: Option<Endpoint>,
    /// Its workload, if one was started.
    pub workload: Option<ProviderMetadata>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

impl NodeRef {
    /// An attempt that has a lease and nothing else yet.
    pub const fn new(request: NodeRequest, lease: LeaseFacts) -> Self {
        Self { request, lease, endpoint: None, workload: None, non_exhaustive: () }
    }

    /// The attempt of `record`, or `None` if it has no lease.
    pub fn of(record: &NodeRecord, run: Uuid) -> Option<Self> {
        Some(Self {
            request: record.request(run),
            lease: record.stage.lease().filter(|_| !record.is_released())?.clone(),
            endpoint: record.stage.endpoint().cloned(),
            workload: record.stage.workload().cloned(),
            non_exhaustive: (),
        })
    }
}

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
