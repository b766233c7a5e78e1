//! A host's order to restart a crashed service, or to stop an overdue job, while no driver supervises it.
#![allow(missing_docs, reason = "internal")]

use alloc::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{
    desired::{ClusterShape, RestartPolicy},
    effect::{ExitStatus, NodeRequest},
    id::{GroupId, SessionId},
    observed::{LeaseFacts, delay},
    time::{Millis, Timestamp},
};

/// How often a driver renews its orders, which tells a host that it supervises the run.
pub const RENEWAL_PERIOD: Millis = Millis::from_secs(3);
/// A host carries out its orders once they have not been renewed for this long.
pub const SILENCE: Millis = Millis::from_secs(10);
/// The backoff begins again after a workload has run for this long.
const STABLE_AFTER: Millis = Millis::from_secs(10);

/// The length of the longest chain of `after` from `group`. A host stops the deepest groups first.
pub fn depth(shape: &ClusterShape, group: &GroupId) -> u32 {
    let mut level = BTreeSet::from([group]);
    for (depth, _) in (0..).zip(shape.groups()) {
        let groups = level.into_iter().filter_map(|name| shape.group(name));
        level = groups.flat_map(|group| group.policy.after.keys()).collect();
        if level.is_empty() {
            return depth;
        }
    }
    0
}

/// The order to start one workload again on its lease, or to stop it at its `time_limit`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    pub request: NodeRequest,
    pub lease: LeaseFacts,
    /// The session that the driver started.
    pub session: SessionId,
    pub restart: RestartPolicy,
    /// True for a service that is restarted only after a failure.
    pub may_complete: bool,
    /// Set for a job, which is stopped and never restarted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_limit: Option<TimeLimit>,
}

/// The end of a job's time. Both times are by the driver's clock, which may differ from the host's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeLimit {
    pub ends_at: Timestamp,
    /// The driver sets this when it sends the order.
    pub sent_at: Timestamp,
}

impl TimeLimit {
    /// True if the job's time is over, `age` after the host has received the order.
    pub fn is_over(self, age: Millis) -> bool {
        self.sent_at.after(age) >= self.ends_at
    }
}

/// A host's recent restarts of one workload, from which the backoff follows.
#[derive(Clone, Copy, Debug, Default)]
pub struct Streak {
    restarts: u32,
    started_at: Timestamp,
    /// Set from the first sight of an exit until the restart.
    due_at: Option<Timestamp>,
}

impl Streak {
    /// Notes that the workload of `order` has exited, and returns true once it is to be started.
    pub fn is_due(&mut self, order: &Order, status: &ExitStatus, now: Timestamp) -> bool {
        if order.time_limit.is_some() || (order.may_complete && *status == ExitStatus::Code(0)) {
            return false;
        }
        if self.due_at.is_none() && now.since(self.started_at) >= STABLE_AFTER {
            self.restarts = 0;
        }
        let backoff = delay(&order.restart, self.restarts, order.request.attempt);
        now >= *self.due_at.get_or_insert(now.after(backoff))
    }

    /// Notes the end of a start, whether or not it has succeeded.
    pub const fn note_start(&mut self, now: Timestamp) {
        *self = Self { restarts: self.restarts.saturating_add(1), started_at: now, due_at: None };
    }
}
