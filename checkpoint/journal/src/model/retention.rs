//! How much history the journal keeps.
//!
//! Data that recovery needs is never pruned: the owner, records, holds, rollouts, the current
//! shape, open operations with their steps, and steps with an unknown outcome. The limits on the
//! rest scale with the fleet, which keeps a journal below 4 KiB per node from a few hundred nodes
//! upwards.

use reconciler_model::{desired::Retention, time::Millis};

/// A kind of history row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum History {
    /// Events.
    Events,
    /// Passes.
    Passes,
    /// Earlier generations of the shape.
    Shapes,
    /// Confirmed plans.
    UsedPlans,
    /// Closed operations. Pruning one also deletes its steps.
    Operations,
    /// Finished steps of closed operations.
    Steps,
}

impl History {
    /// Every kind. Operations come before steps, because pruning them deletes steps too.
    pub const ALL: [Self; 6] =
        [Self::Events, Self::Passes, Self::Shapes, Self::UsedPlans, Self::Operations, Self::Steps];

    /// The stable name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Events => "events",
            Self::Passes => "passes",
            Self::Shapes => "shapes",
            Self::UsedPlans => "used plans",
            Self::Operations => "operations",
            Self::Steps => "steps",
        }
    }

    /// The limits of a run without a `[retention]` table.
    pub const fn bound(self) -> Bound {
        match self {
            // One page of the console, and a few lines about each node's last problem.
            Self::Events => Bound::new(280, 280, Some(30 * DAY)),
            // The console shows the latest passes; the rest help to investigate an incident.
            Self::Passes => Bound::new(256, 0, Some(30 * DAY)),
            // Each row holds a whole shape. A rollout stores its own rollback target.
            Self::Shapes => Bound::new(32, 0, None),
            // The serial is part of the hash, so only the latest plan could be produced again.
            // Older ones are kept so that a late confirmation is reported as already applied, not
            // as stale.
            Self::UsedPlans => Bound::new(256, 0, None),
            Self::Operations => Bound::new(48, 40, Some(90 * DAY)),
            // Every step also appears as an event. This keeps one step per node, or a few in a
            // small fleet.
            Self::Steps => Bound::new(96, 100, Some(90 * DAY)),
        }
    }
}

/// A [`Bound`], and the number of newest rows that are kept regardless of their age.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct Limit {
    pub bound: Bound,
    pub always: u64,
}

impl From<Bound> for Limit {
    fn from(bound: Bound) -> Self {
        Self { bound, always: bound.always() }
    }
}

impl Limit {
    /// The limits on `kind` under a run's settings.
    pub fn of(kind: History, retention: &Retention) -> Self {
        let Self { mut bound, mut always } = kind.bound().into();
        let set = match kind {
            History::Events => retention.events,
            History::Operations | History::Steps => retention.operations,
            History::Passes | History::Shapes | History::UsedPlans => {
                return Self { bound, always };
            }
        };
        if let Some(age) = set.max_age {
            (bound.age, always) = (Some(age), 1);
        }
        match set.max_size {
            Some(rows) if kind == History::Steps => {
                bound.least = rows.saturating_mul(STEPS_PER_OPERATION);
            }
            Some(rows) => (bound.least, bound.per_hundred) = (rows, 0),
            None => {}
        }
        Self { bound, always }
    }
}

/// True if the journal keeps less of some history under `new` than under `old`, with `nodes` nodes.
pub fn keeps_less(old: &Retention, new: &Retention, nodes: u64) -> bool {
    History::ALL.into_iter().any(|kind| {
        let (old, new) = (Limit::of(kind, old), Limit::of(kind, new));
        let is_younger = new.bound.age.zip(old.bound.age).is_some_and(|(new, old)| new < old);
        is_younger || new.bound.most(nodes) < old.bound.most(nodes)
    })
}

/// The steps kept for each operation that a run asks to keep: enough to replace one node.
const STEPS_PER_OPERATION: u64 = 8;

const DAY: u64 = 24 * 60 * 60 * 1_000;

/// The retention limits for one kind of history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bound {
    /// The row limit for a small fleet.
    pub least: u64,
    /// The row limit per hundred nodes, used if it is higher than `least`.
    pub per_hundred: u64,
    /// Older rows are pruned, except for the newest [`Bound::always`]. `None` means no age limit.
    pub age: Option<Millis>,
}

impl Bound {
    const fn new(least: u64, per_hundred: u64, age: Option<u64>) -> Self {
        let age = match age {
            Some(ms) => Some(Millis::new(ms)),
            None => None,
        };
        Self { least, per_hundred, age }
    }

    /// The row limit for a fleet of `nodes`. It is at least one, so that no id is ever reused.
    #[must_use]
    pub const fn most(self, nodes: u64) -> u64 {
        let scaled = self.per_hundred.saturating_mul(nodes) / 100;
        let most = if scaled > self.least { scaled } else { self.least };
        if most == 0 { 1 } else { most }
    }

    /// The number of newest rows that are kept regardless of their age.
    #[must_use]
    pub const fn always(self) -> u64 {
        let some = self.least / 8;
        if some == 0 { 1 } else { some }
    }
}
