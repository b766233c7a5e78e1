//! Request bodies and query strings of the API. The path carries their version.

use std::collections::BTreeMap;

use driver_protocol::{
    Change, Consent, Refusal,
    released::{self, Edit, FleetEdit},
    requester::Requester,
};
use reconciler_core::{
    id::{Generation, GroupId, PassNumber, PlanHash},
    plan::DeleteVolumes,
    release::VariablesEdit,
    time::Millis,
    volume_move::MoveRequest,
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
    pub(super) fleet: Option<FleetEdit>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) override_maintenance: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) release: Option<released::EarlierRelease>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) move_volume: Option<MoveRequest>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) variables: Option<Box<VariablesEdit>>,
}

/// `POST /v1/apply`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ApplyCall {
    pub(super) edit: Edit,
    #[serde(default, skip_serializing_if = "deletes_nothing")]
    pub(super) delete_volumes: DeleteVolumes,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) fleet: Option<FleetEdit>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) override_maintenance: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) release: Option<released::EarlierRelease>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) move_volume: Option<MoveRequest>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) variables: Option<Box<VariablesEdit>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) ends_dev: Option<driver_protocol::DevEnd>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) stop_graces: BTreeMap<GroupId, Millis>,
    pub(super) hash: PlanHash,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) since: Option<Generation>,
    pub(super) source: Requester,
}

impl From<Change> for PlanCall {
    fn from(change: Change) -> Self {
        let released::Change {
            edit,
            delete_volumes,
            fleet,
            override_maintenance,
            release,
            move_volume,
            variables,
            ..
        } = change.into();
        Self { edit, delete_volumes, fleet, override_maintenance, release, move_volume, variables }
    }
}

impl TryFrom<PlanCall> for Change {
    type Error = Refusal;

    fn try_from(call: PlanCall) -> Result<Self, Refusal> {
        let PlanCall {
            edit,
            delete_volumes,
            fleet,
            override_maintenance,
            release,
            move_volume,
            variables,
        } = call;
        released::Change {
            delete_volumes,
            fleet,
            override_maintenance,
            release,
            move_volume,
            variables,
            ..edit.into()
        }
        .try_into()
    }
}

impl ApplyCall {
    pub(crate) fn new(change: Change, consent: Consent, source: Requester) -> Self {
        let ends_dev = change.ends_dev;
        let stop_graces = change.stop_graces.clone();
        let PlanCall {
            edit,
            delete_volumes,
            fleet,
            override_maintenance,
            release,
            move_volume,
            variables,
        } = change.into();
        let Consent { hash, since } = consent;
        Self {
            edit,
            delete_volumes,
            fleet,
            override_maintenance,
            release,
            move_volume,
            variables,
            ends_dev,
            stop_graces,
            hash,
            since,
            source,
        }
    }

    pub(crate) fn into_parts(self) -> Result<(Change, Consent, Requester), Refusal> {
        let Self {
            edit,
            delete_volumes,
            fleet,
            override_maintenance,
            release,
            move_volume,
            variables,
            ends_dev,
            stop_graces,
            hash,
            since,
            source,
        } = self;
        let change = PlanCall {
            edit,
            delete_volumes,
            fleet,
            override_maintenance,
            release,
            move_volume,
            variables,
        }
        .try_into()?;
        Ok((Change { ends_dev, stop_graces, ..change }, Consent { hash, since }, source))
    }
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
