//! The limit on the automatic restarts of a whole run.

use alloc::{
    collections::BTreeMap,
    format,
    string::{String, ToString},
    vec::Vec,
};

use serde::{Deserialize, Serialize};

use crate::{
    id::GroupId,
    time::{Millis, Timestamp},
};

/// The `[restart_budget]` table and the `priority` of each group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RestartBudget {
    /// The most restarts within any `window`.
    pub attempts: u32,
    /// How long a restart counts.
    pub window: Millis,
    /// Groups with a higher priority get the remaining attempts first. The default is 0.
    #[serde(default)]
    pub priorities: BTreeMap<GroupId, u32>,
}

impl RestartBudget {
    /// A budget in which all groups have the same priority.
    pub const fn new(attempts: u32, window: Millis) -> Self {
        Self { attempts, window, priorities: BTreeMap::new() }
    }

    /// The priority of `group`.
    pub fn priority(&self, group: &GroupId) -> u32 {
        self.priorities.get(group).copied().unwrap_or(0)
    }

    /// Those of the sorted `restarts` that still count at `now`.
    pub fn counted<'a>(&self, restarts: &'a [Timestamp], now: Timestamp) -> &'a [Timestamp] {
        let over = restarts.partition_point(|at| at.after(self.window) <= now);
        restarts.get(over..).unwrap_or_default()
    }

    /// The earliest time for a restart that has `ahead` others before it, or `None` if it is now.
    pub fn blocks_until(
        &self,
        restarts: &[Timestamp],
        ahead: usize,
        now: Timestamp,
    ) -> Option<Timestamp> {
        let (spent, attempts) = (self.counted(restarts, now), self.attempts.max(1) as usize);
        // Each restart takes the place of the one that is `attempts` before it, a window later.
        let place = spent.len().saturating_add(ahead);
        let windows =
            ahead.checked_div(attempts)?.saturating_add(1).min(place.checked_div(attempts)?);
        let place = place.saturating_sub(windows.saturating_mul(attempts));
        let wait = self.window.get().saturating_mul(windows as u64);
        (wait > 0).then(|| spent.get(place).copied().unwrap_or(now).after(Millis::new(wait)))
    }

    pub(crate) fn keys(&self) -> Vec<(String, String)> {
        let Self { attempts, window, priorities } = self;
        let run = [
            ("restart_budget.attempts".to_string(), attempts.to_string()),
            ("restart_budget.window".to_string(), window.to_string()),
        ];
        let groups = priorities.iter();
        let groups = groups.map(|(name, it)| (format!("group.{name}.priority"), it.to_string()));
        run.into_iter().chain(groups).collect()
    }
}
