//! The recent HTTP requests of a service, by the release that answered them.

use reconciler_core::id::ResourceName;
use serde::{Deserialize, Serialize};

/// The fewest errors in a minute that count as a failure.
const ERRORS_MIN: u64 = 3;
/// A failure also needs one error in this many requests.
const ONE_ERROR_IN: u64 = 20;

/// The requests that all gateways have passed to one revision. The figures are those of the last
/// minute.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrafficView {
    pub service: ResourceName,
    /// The short digest. `None` for requests that no node has answered, such as redirects to HTTPS.
    pub revision: Option<String>,
    /// The last release that deployed the revision.
    pub release: Option<u64>,
    pub requests: u64,
    /// Responses with a status from 500, and those that broke off.
    pub errors: u64,
    /// Half of the responses began within this time. `None` without requests, or above ten seconds.
    pub p50_ms: Option<u64>,
    pub p95_ms: Option<u64>,
    /// The last three minutes in steps of ten seconds, oldest first.
    pub steps: Vec<TrafficStep>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrafficStep {
    pub requests: u64,
    pub errors: u64,
}

impl TrafficView {
    /// True if so many requests fail that it is shown as a problem.
    pub const fn is_failing(&self) -> bool {
        self.errors >= ERRORS_MIN && self.errors.saturating_mul(ONE_ERROR_IN) >= self.requests
    }
}
