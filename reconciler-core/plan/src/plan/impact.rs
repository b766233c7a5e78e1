//! The effect of an update on a group's availability, measured during the dry run.

use alloc::{collections::BTreeMap, format, string::String};

use crate::{
    canonical::Canon,
    desired::{ClusterShape, GroupKind, RunNodeGroupSpec, UpdateMode},
    id::{GroupId, LogicalNodeId},
    observed::{ClusterState, GroupState},
};

/// The effect of a plan's update on the availability of one group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Impact {
    /// The group.
    pub group: GroupId,
    /// The update mode, which is always that of the group's policy.
    pub mode: UpdateMode,
    /// The desired number of nodes.
    pub desired: u32,
    /// The number of nodes that are replaced.
    pub replaced: u32,
    /// The lowest number of ready nodes during the update.
    pub minimum_available: u32,
    /// The highest number of attempts that exist at once during the update.
    pub peak: u32,
    /// True if nodes are ready now, and none is at some point during the update. Never true
    /// for a job, which serves nothing.
    pub downtime: bool,
}

impl Impact {
    /// A stable identifier for why this mode is used. It is part of the plan hash.
    pub const fn reason(&self) -> &'static str {
        match self.mode {
            UpdateMode::Rolling => "requested-rolling",
            UpdateMode::Recreate => "requested-recreate",
        }
    }

    /// The inverse of [`Impact::reason`].
    pub fn mode_of(reason: &str) -> Option<UpdateMode> {
        match reason {
            "requested-rolling" => Some(UpdateMode::Rolling),
            "requested-recreate" => Some(UpdateMode::Recreate),
            _ => None,
        }
    }

    /// A one-line description for display.
    pub fn summary(&self) -> String {
        let Self { replaced, minimum_available, desired, peak, .. } = self;
        let how = match self.mode {
            UpdateMode::Rolling | UpdateMode::Recreate if *replaced == 1 => "node",
            UpdateMode::Rolling => "nodes in a rolling update",
            UpdateMode::Recreate => "nodes all at once",
        };
        format!(
            "replaces {replaced} {how}: at least {minimum_available} of {desired} \
             available, at most {peak} in total"
        )
    }

    pub(super) fn canon(&self) -> Canon {
        Canon::object([
            ("group", Canon::text(self.group.as_str())),
            ("reason", Canon::text(self.reason())),
            ("desired", Canon::num(self.desired.into())),
            ("replaced", Canon::num(self.replaced.into())),
            ("minimum-available", Canon::num(self.minimum_available.into())),
            ("peak", Canon::num(self.peak.into())),
            ("downtime", Canon::Bool(self.downtime)),
        ])
    }
}

/// Tracks each updated group across the rounds of a dry run, with its initial ready count.
#[derive(Debug, Default)]
pub(crate) struct Impacts(BTreeMap<GroupId, (Impact, u32)>);

impl Impacts {
    /// Finds the groups of `target` that have nodes of another revision.
    pub(super) fn new(state: &ClusterState, target: &ClusterShape) -> Self {
        let mut found = BTreeMap::new();
        for spec in target.groups() {
            let Some(group) = state.group(&spec.group) else { continue };
            let replaced = outdated(group, spec);
            if replaced == 0 {
                continue;
            }
            let serving = group.ready_within(spec.count);
            let impact = Impact {
                group: spec.group.clone(),
                mode: spec.policy.update.mode,
                desired: spec.count,
                replaced,
                minimum_available: serving,
                peak: group.owning(),
                downtime: false,
            };
            found.insert(spec.group.clone(), (impact, serving));
        }
        Self(found)
    }

    /// Updates the minimum and the peak from `state`.
    pub(super) fn observe(&mut self, state: &ClusterState) {
        for (name, (impact, _)) in &mut self.0 {
            let Some(group) = state.group(name) else { continue };
            let serving = group.ready_within(impact.desired);
            impact.minimum_available = impact.minimum_available.min(serving);
            impact.peak = impact.peak.max(group.owning());
        }
    }

    /// Does not count a slot as replaced if it was not ready, took the new revision and then became
    /// `blocked`.
    pub(super) fn leave_out<'s>(
        &mut self,
        blocked: impl Iterator<Item = &'s LogicalNodeId>,
        before: &ClusterState,
        after: &ClusterState,
    ) {
        for slot in blocked {
            let both = before.record(slot).zip(after.record(slot));
            if both.is_some_and(|(old, new)| !old.is_ready() && old.revision != new.revision)
                && let Some((impact, _)) = self.0.get_mut(&slot.group)
            {
                impact.replaced = impact.replaced.saturating_sub(1);
            }
        }
    }

    /// The impacts in group order, without groups in which no node was replaced.
    pub(super) fn finish(
        self,
        state: &ClusterState,
        target: &ClusterShape,
    ) -> impl Iterator<Item = Impact> {
        self.0.into_values().filter_map(move |(impact, before)| {
            let left = state.group(&impact.group).zip(target.group(&impact.group));
            let left = left.map_or(0, |(group, spec)| outdated(group, spec));
            let replaced = impact.replaced.checked_sub(left).filter(|replaced| *replaced > 0)?;
            let is_job = |spec: &RunNodeGroupSpec| spec.policy.kind == GroupKind::Job;
            let serves = !target.group(&impact.group).is_some_and(|spec| is_job(spec));
            let downtime = serves && before > 0 && impact.minimum_available == 0;
            Some(Impact { replaced, downtime, ..impact })
        })
    }
}

/// The number of desired slots whose node has another revision.
fn outdated(group: &GroupState, spec: &RunNodeGroupSpec) -> u32 {
    let surplus = group.records_from(spec.count).filter(|r| r.revision != spec.revision);
    let surplus = u32::try_from(surplus.count()).unwrap_or(u32::MAX);
    group.outdated(spec.revision).0.saturating_sub(surplus)
}
