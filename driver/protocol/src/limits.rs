//! The restart budget and the retention limits, as `GET /v1/limits` returns them.

use std::collections::BTreeMap;

use reconciler_core::{
    desired::{ClusterShape, Retention},
    id::GroupId,
    time::{Millis, Timestamp},
};
use serde::{Deserialize, Serialize};

/// The limits that a run's file sets on restarts and history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct LimitsView {
    /// The restart budget, if the run has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restart_budget: Option<RestartBudgetView>,
    /// The retention limits, if the run sets any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retention: Option<Retention>,
}

/// The state of a restart budget.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RestartBudgetView {
    /// The most restarts in a window.
    pub attempts: u32,
    /// The length of the window.
    pub window_ms: u64,
    /// The restarts in the last window.
    pub spent: usize,
    /// When the next restart is allowed, if none is now.
    pub blocked_until: Option<Timestamp>,
    /// The priority of each group that has one.
    pub priorities: BTreeMap<GroupId, u32>,
}

impl LimitsView {
    /// `restarts` are the journaled times of the latest restarts.
    #[doc(hidden)]
    pub fn of(shape: &ClusterShape, restarts: &[Timestamp], now: Timestamp) -> Self {
        let settings = shape.run_settings();
        let restart_budget = settings.restart_budget.as_ref().map(|budget| RestartBudgetView {
            attempts: budget.attempts,
            window_ms: budget.window.get(),
            spent: budget.counted(restarts, now).len(),
            blocked_until: budget.blocks_until(restarts, 0, now),
            priorities: budget.priorities.clone(),
        });
        let retention = Some(settings.retention).filter(|it| *it != Retention::default());
        Self { restart_budget, retention }
    }
}

impl std::fmt::Display for RestartBudgetView {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { attempts, spent, .. } = self;
        write!(f, "{spent} of {attempts} restarts used in the last {}", Millis::new(self.window_ms))
    }
}
