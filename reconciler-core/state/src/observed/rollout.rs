//! The state of a group's update: its target, its progress, and its rollback target.

use alloc::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{
    desired::{HookPoint, Hooks, NodeSpec, Probes},
    hold::HoldCode,
    id::{LogicalNodeId, RevisionDigest},
    redact::Redacted,
    time::{Millis, Timestamp},
};

/// A revision that has served, with everything needed to roll back to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prior {
    /// The digest of `spec`.
    pub revision: RevisionDigest,
    /// The definition of its nodes.
    pub spec: Arc<NodeSpec>,
    /// Its probes.
    #[serde(default, skip_serializing_if = "Probes::is_empty")]
    pub probes: Probes,
    /// Its hooks.
    #[serde(default, skip_serializing_if = "Hooks::is_empty")]
    pub hooks: Hooks,
}

/// A hook that completed, or may have, during an update. It prevents an automatic rollback.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hooked {
    /// The slot on which the hook ran.
    pub slot: LogicalNodeId,
    /// The hook.
    pub point: HookPoint,
}

/// A failure on the new revision that fails the update.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failing {
    /// The slot that failed.
    pub slot: LogicalNodeId,
    /// The error message, redacted.
    pub why: Redacted,
}

/// Tracks time that does not count towards an update's deadline, because it could not progress.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadlinePause {
    /// The time left until the deadline, while its clock is stopped.
    pub left: Option<Millis>,
    /// How many new drivers have reset the deadline since the update last progressed.
    pub takeovers: u32,
}

impl DeadlinePause {
    fn is_none(&self) -> bool {
        *self == Self::default()
    }
}

/// An update in progress for one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollout {
    /// The revision being rolled out.
    pub target: RevisionDigest,
    /// The revision that served before the update, if any.
    pub prior: Option<Prior>,
    /// Whether this is the rollback of a failed update. A rollback is never rolled back itself.
    pub reverts: bool,
    /// When the update began.
    pub since: Timestamp,
    /// The highest number of target-revision nodes that have been ready at once.
    pub done: u32,
    /// How long the update may go without one more ready node.
    pub patience: Millis,
    /// When the update fails. `None` while it is paused, its clock is stopped, or its group is held
    /// for it.
    pub deadline: Option<Timestamp>,
    /// Time that does not count towards the deadline.
    #[serde(default, skip_serializing_if = "DeadlinePause::is_none")]
    pub respite: DeadlinePause,
    /// Whether an operator has paused the update.
    pub paused: bool,
    /// The first hook of the group that completed during the update, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hooked: Option<Hooked>,
    /// The first failure on the new revision that fails the update, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failing: Option<Failing>,
}

/// Why an update is not replacing nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freeze {
    /// An operator paused it. Replacements in progress continue, and restarted nodes keep their
    /// revision.
    Paused,
    /// It failed and is held with this code. In addition, no node of its revision is created.
    Stalled(HoldCode),
}

impl Freeze {
    /// Whether the update has failed and is held.
    pub const fn is_stalled(self) -> bool {
        matches!(self, Self::Stalled(_))
    }
}

/// Why an update cannot be rolled back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RollbackUnavailable {
    /// It is already a rollback.
    #[error("it is already rolling back to the previous revision")]
    GoesBack,
    /// No other revision has served.
    #[error("there is no previous revision to roll back to")]
    NothingServed,
}

impl Rollout {
    /// Whether this is a rollback, or becomes one in the next pass because `declared` is the
    /// previous revision.
    pub fn goes_back(&self, declared: RevisionDigest) -> bool {
        self.reverts || self.prior.as_ref().is_some_and(|prior| prior.revision == declared)
    }

    /// The revision to roll back to. `declared` is the group's desired revision.
    ///
    /// # Errors
    ///
    /// Fails if the update is already a rollback, or if no earlier revision has served.
    pub fn rollback_target(&self, declared: RevisionDigest) -> Result<&Prior, RollbackUnavailable> {
        if self.goes_back(declared) {
            return Err(RollbackUnavailable::GoesBack);
        }
        self.prior.as_ref().ok_or(RollbackUnavailable::NothingServed)
    }

    /// Restarts the progress deadline, unless the update is paused.
    pub(crate) fn restart_deadline(&mut self, now: Timestamp) {
        self.deadline = (!self.paused).then(|| now.after(self.patience));
        self.respite = DeadlinePause::default();
    }

    /// Clears the progress deadline until it is restarted.
    pub(crate) const fn clear_deadline(&mut self) {
        (self.deadline, self.respite.left) = (None, None);
    }
}
