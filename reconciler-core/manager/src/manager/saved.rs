//! The saved form of a manager.
//!
//! It has what a driver's journal has: the shape, the records, and each group's hold and update.
//! Inspections are left out, because a loaded manager inspects every node.

use alloc::{collections::BTreeMap, format, string::String, vec::Vec};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use super::{cluster::ClusterManager, shape::checked};
use crate::{
    desired::ClusterShape,
    fold::Fact,
    hold::Hold,
    id::{GroupId, StepId},
    observed::{ClusterState, NodeRecord, Rollout},
    passes::{Passes, Rejected},
    time::{Millis, Timestamp},
    util::tree::CollectTree as _,
};

const VERSION: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Saved {
    /// Comes first, so that a later version is reported before a field that this one cannot read.
    version: Version,
    at: Timestamp,
    last_step: StepId,
    inspection_period: Millis,
    shape: ClusterShape,
    nodes: Vec<NodeRecord>,
    holds: BTreeMap<GroupId, Hold>,
    updates: BTreeMap<GroupId, Rollout>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    rejected: BTreeMap<GroupId, Rejected>,
}

#[derive(Serialize, Deserialize)]
#[serde(try_from = "u32")]
struct Version(u32);

impl TryFrom<u32> for Version {
    type Error = String;

    fn try_from(found: u32) -> Result<Self, String> {
        if found == VERSION {
            return Ok(Self(found));
        }

        Err(format!(
            "the fleet was saved in version {found} of the format, and this reconciler-core reads \
             version {VERSION}; load it with the release that saved it, or a later one"
        ))
    }
}

impl Serialize for ClusterManager {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Passes { desired, observed, last_step, rejected, .. } = &self.passes;
        let holds = observed
            .groups()
            .filter_map(|(name, group)| Some((name.clone(), group.hold()?.clone())));
        let updates = observed.rollouts().map(|(name, update)| (name.clone(), update.clone()));

        let saved = Saved {
            version: Version(VERSION),
            at: observed.latest(),
            last_step: *last_step,
            inspection_period: self.inspection_period,
            shape: desired.clone(),
            nodes: observed.nodes().map(|(_, record)| record.clone()).collect(),
            holds: holds.collect_tree(),
            updates: updates.collect_tree(),
            rejected: rejected.clone(),
        };
        saved.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for ClusterManager {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let saved = Saved::deserialize(deserializer)?;

        let desired = checked(&saved.shape).map_err(D::Error::custom)?;
        let observed = ClusterState::restore(saved.nodes, saved.holds, saved.at)
            .with_rollouts(saved.updates, saved.at)
            .with_targets_of(Some(&saved.shape));

        let mut passes = Passes::new(desired, observed);
        passes.last_step = saved.last_step;
        passes.rejected = saved.rejected;

        // The commands that were in flight may or may not have run.
        passes.fold(Fact::Resumed, saved.at);

        Ok(Self::resumed(passes, saved.inspection_period))
    }
}
