//! Request bodies and query strings of the API. The path carries their version.

use driver_protocol::{Edit, requester::Requester};
use reconciler_core::{
    id::{Generation, LogicalNodeId, PassNumber, PlanHash},
    plan::DeleteVolumes,
};
use serde::{Deserialize, Serialize};

/// `POST /v1/plan`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PlanCall {
    pub(super) edit: Edit,
    #[serde(default, skip_serializing_if = "deletes_nothing")]
    pub(super) delete_volumes: DeleteVolumes,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) fleet: Option<driver_protocol::FleetEdit>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) override_maintenance: Option<String>,
}

/// `POST /v1/apply`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ApplyCall {
    pub(super) edit: Edit,
    #[serde(default, skip_serializing_if = "deletes_nothing")]
    pub(super) delete_volumes: DeleteVolumes,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) fleet: Option<driver_protocol::FleetEdit>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) override_maintenance: Option<String>,
    pub(super) hash: PlanHash,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) since: Option<Generation>,
    pub(super) source: Requester,
}

/// Drivers of release 0.1 refuse the field, so it is sent only if it is used.
fn deletes_nothing(volumes: &DeleteVolumes) -> bool {
    *volumes == DeleteVolumes::None
}

/// `POST /v1/images/prune`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PruneCall {
    pub hash: PlanHash,
    pub who: String,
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

/// The query of `GET /v1/explain/past`: a slot or a group, and either a pass or a time.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct PastQuery {
    pub(super) subject: String,
    pub(super) pass: Option<PassNumber>,
    pub(super) time: Option<reconciler_core::time::Timestamp>,
}

/// The query of `GET /v1/output`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OutputQuery {
    pub(super) slot: LogicalNodeId,
}

/// The query of `GET /v1/watch`. With `cursor`, the watch resumes from there.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct WatchQuery {
    pub(super) cursor: Option<String>,
}

/// The query of `GET /v1/events`: events after a cursor, or the newest. `wait` long-polls for one.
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

/// The query of `GET /v1/snapshot`. `after` long-polls for a later pass that did some work.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SnapshotQuery {
    pub(super) after: Option<PassNumber>,
}

/// The response of `GET /v1/pulls`.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct PullsBody {
    pub(crate) pulls: Vec<executor_plugin::PullProgress>,
}
