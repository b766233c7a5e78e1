//! Request bodies and query strings of the API. The path carries their version.

use driver_protocol::{Edit, requester::Requester};
use reconciler_core::{
    id::{Generation, PassNumber, PlanHash},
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

/// The query of `GET /v1/watch`. With `cursor`, the watch resumes from there.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct WatchQuery {
    pub(super) cursor: Option<String>,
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
