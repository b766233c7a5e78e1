//! What goes over the socket: the bodies of the calls, versioned by their path.

use reconciler_core::id::{Generation, LogicalNodeId, PassNumber, PlanHash};
use serde::{Deserialize, Serialize};

use crate::view::{Edit, requester::Requester};

/// `POST /v1/plan`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PlanCall {
    pub(super) edit: Edit,
}

/// `POST /v1/apply`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ApplyCall {
    pub(super) edit: Edit,
    pub(super) hash: PlanHash,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) since: Option<Generation>,
    pub(super) source: Requester,
}

/// `POST /v1/release`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReleaseCall {
    pub(super) subject: String,
    pub(super) confirm: Option<PlanHash>,
}

/// The query of `GET /v1/explain`: a slot or a group.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ExplainQuery {
    pub(super) subject: String,
}

/// The query of `GET /v1/output`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OutputQuery {
    pub(super) slot: LogicalNodeId,
}

/// The query of `GET /v1/watch`: with `cursor`, it goes on from there.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct WatchQuery {
    pub(super) cursor: Option<String>,
}

/// The query of `GET /v1/events`: those after a cursor, or the newest; with `wait`, the answer waits for one.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct EventsQuery {
    pub(super) after: Option<String>,
    pub(super) limit: Option<u32>,
    #[serde(default)]
    pub(super) wait: bool,
}

/// The query of `GET /v1/operations`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OperationsQuery {
    pub(super) limit: Option<u32>,
}

/// The query of `GET /v1/snapshot`: with `after`, the answer waits until a later pass did something.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SnapshotQuery {
    pub(super) after: Option<PassNumber>,
}
