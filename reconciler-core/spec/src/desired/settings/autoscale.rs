//! The `autoscale` table of a group, and the decisions that have set its count.
#![allow(missing_docs, reason = "internal")]

use alloc::{string::String, vec::Vec};
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    canonical::Canon,
    desired::ClusterShape,
    id::GroupId,
    time::{Millis, Timestamp},
};

/// The number of decisions that a shape remembers for each group.
const SCALINGS_KEPT: usize = 5;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Autoscale {
    pub min: u32,
    pub max: u32,
    /// The load that one node should carry.
    pub target: u32,
    /// Prints the load. Without it, the load is the open connections and requests of the group's
    /// services.
    pub command: Option<Vec<String>>,
    /// How long fewer nodes must be enough before any is removed.
    pub down_after: Millis,
}

impl Autoscale {
    pub const DOWN_AFTER: Millis = Millis::from_secs(300);

    /// The nearest count within `min` and `max`.
    pub fn bounded(&self, count: u32) -> u32 {
        count.min(self.max).max(self.min)
    }

    #[doc(hidden)]
    pub fn nodes_for(&self, load: u64) -> u32 {
        self.bounded(load.div_ceil(self.target.max(1).into()).try_into().unwrap_or(u32::MAX))
    }

    pub(super) fn canon(&self) -> Canon {
        Canon::object([
            ("min", Canon::num(self.min.into())),
            ("max", Canon::num(self.max.into())),
            ("target", Canon::num(self.target.into())),
            ("command", Canon::list(self.command.iter().flatten().map(|word| Canon::text(word)))),
            ("down-after-ms", Canon::num(self.down_after.get())),
        ])
    }
}

/// One change of a count, with the numbers that led to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scaling {
    pub group: GroupId,
    pub at: Timestamp,
    pub from: u32,
    pub to: u32,
    /// The last reading or, for a decrease, the highest one within `down_after`.
    pub load: u64,
    pub target: u32,
    /// The reason that `to` is not the count which the load calls for.
    pub limit: Option<ScaleLimit>,
}

/// Something that keeps a count from following the load.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ScaleLimit {
    Min,
    Max,
    Budget,
    Guardrail,
    Room,
    NoneReady,
    Update,
    Hold,
    Delay,
}

impl fmt::Display for Scaling {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { from, to, load, target, limit, .. } = self;
        if from == to {
            write!(f, "the count stays {to}")?;
        } else {
            write!(f, "count {from} -> {to}")?;
        }
        let peak = if to < from { "peak " } else { "" };
        write!(f, " for a {peak}load of {load} at {target} per node")?;
        limit.map_or(Ok(()), |limit| write!(f, "; {limit}"))
    }
}

impl fmt::Display for ScaleLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Min => "that is `min`",
            Self::Max => "that is `max`",
            Self::Budget => "budget.max_per_hour allows no more",
            Self::Guardrail => "a guardrail limits the change",
            Self::Room => "no machine has room for more",
            Self::NoneReady => "no more are added until one is ready",
            Self::Update => "an update is in progress",
            Self::Hold => "the group is held",
            Self::Delay => "the load has not been lower for all of `down_after`",
        })
    }
}

#[doc(hidden)]
impl ClusterShape {
    pub fn autoscale(&self, group: &GroupId) -> Option<&Autoscale> {
        self.settings(group)?.autoscale.as_ref()
    }

    /// The settings of `group`, unless it is stopped or expired, or the run is down.
    pub fn autoscale_in_force(&self, group: &GroupId) -> Option<&Autoscale> {
        let settings = self.autoscale(group)?;
        let is_off = self.origin().down
            || self.group(group)?.power.is_all_off()
            || self.budget().expiry.groups.contains_key(group);
        (!is_off).then_some(settings)
    }

    /// The groups whose count follows their load at present.
    pub fn autoscaled(&self) -> impl Iterator<Item = (&GroupId, &Autoscale)> {
        let declared =
            self.settings.declared.iter().filter(|(_, settings)| settings.autoscale.is_some());
        declared.filter_map(|(name, _)| Some((name, self.autoscale_in_force(name)?)))
    }

    /// True if a group has nodes, or gets them once it has a load.
    pub fn wants_nodes(&self) -> bool {
        self.counts().values().any(|count| *count > 0) || self.autoscaled().next().is_some()
    }

    /// The latest decisions about `group`, newest first.
    pub fn scalings(&self, group: &GroupId) -> impl Iterator<Item = &Scaling> {
        self.origin().scalings.iter().filter(move |scaling| scaling.group == *group)
    }

    /// The next generation with `scaling` applied. It supersedes no command that waits.
    #[must_use]
    pub fn scaled(&self, scaling: &Scaling) -> Self {
        let next = self.next_aside().with_count(&scaling.group, scaling.to);
        let mut origin = next.origin().clone();
        origin
            .scalings
            .retain(|old| old.group != scaling.group && self.autoscale(&old.group).is_some());
        let own = [scaling].into_iter().chain(self.scalings(&scaling.group));
        origin.scalings.extend(own.take(SCALINGS_KEPT).cloned());
        next.with_origin(origin)
    }

    /// The same generation with another count for one group.
    #[must_use]
    pub fn with_count(&self, name: &GroupId, count: u32) -> Self {
        self.with_each([name], |group| group.count = count)
    }

    /// The shape of a file in which each group with `autoscale` has its count in `live`, as far as
    /// `min` and `max` allow.
    #[must_use]
    pub fn with_scale_of(&self, live: &Self) -> Self {
        let names = self
            .settings
            .declared
            .keys()
            .filter(|name| self.autoscale(name).is_some() && !live.origin().down);
        self.with_each(names, |group| {
            if let Some((settings, live)) =
                self.autoscale(&group.group).zip(live.group(&group.group))
            {
                group.count = settings.bounded(live.count);
            }
        })
    }
}
