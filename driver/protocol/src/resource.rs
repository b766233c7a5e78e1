//! The state of a volume, network or service in serializable form.

use std::sync::Arc;

use reconciler_core::{
    desired::ResourceSpec,
    id::{GroupId, ResourceId, ResourceName},
    resource::ResourceStatus,
};
use serde::{Deserialize, Serialize};

/// The state of a volume, network or service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceView {
    /// The resource, such as `volume.data`.
    pub id: ResourceId,
    /// Its status.
    pub status: ResourceStatus,
    /// Its declared spec, or the last one that was applied if it is no longer declared.
    pub spec: Arc<ResourceSpec>,
    /// True if the live shape declares it.
    pub declared: bool,
    /// Where it is: the `HOST:PORT` of a service, the name of a network at its backend, or the
    /// directory or backend name of a volume. `None` until it has been created.
    pub location: Option<String>,
    /// The groups that mount it, join it or are given its address.
    pub used_by: Vec<GroupId>,
    /// For a service, the nodes behind it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nodes: Option<ServiceNodesView>,
    /// A one-line explanation of its status.
    pub reason: String,
    /// The command that deletes a kept volume or clears a lost one.
    pub next: Option<String>,
    /// A recent problem of a service's proxy, which only a status has, or the failure of a volume's last move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// True for a volume whose host cannot be reached. Its status is then the last one known.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unreachable: bool,
    /// For a service, its domains. Only a status has them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub domains: Vec<DomainView>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

/// The state of one domain of a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DomainView {
    /// The address at which clients reach the service.
    pub url: String,
    /// True until the ingress serves it, or a problem is known.
    pub pending: bool,
    /// True while a new certificate that a person has asked for is being ordered.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub renewing: bool,
    /// The domain to which it is redirected, for a name of `redirect_from`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub redirects_to: Option<String>,
    /// The end of its certificate.
    pub valid_until: Option<reconciler_core::time::Timestamp>,
    /// Why it is not served, or why the last order of a certificate failed.
    pub problem: Option<String>,
    /// The time of the next order after a failed one.
    pub retry_at: Option<reconciler_core::time::Timestamp>,
    /// The certificate of the local authority, for a name under `localhost`.
    pub authority: Option<String>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

/// The nodes behind a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceNodesView {
    /// The number of ready nodes.
    pub ready: u32,
    /// The number of desired nodes, excluding stopped ones.
    pub want: u32,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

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
    /// Responses with a status from 500, those that broke off, and those that a visitor gave up on.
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

/// The `resources` field that the API adds to a snapshot or a watch line.
#[derive(Debug, Deserialize)]
pub struct ResourcesField {
    pub resources: Option<Vec<ResourceView>>,
}

/// A released JSON object with a `resources` field added.
#[derive(Debug, Serialize)]
pub struct WithResources<'a, T> {
    #[serde(flatten)]
    pub released: T,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<&'a [ResourceView]>,
}
