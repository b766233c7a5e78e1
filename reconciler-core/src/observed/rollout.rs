//! An update under way: where it leads, how far it has come, and what served before it (R163, R171, R175).
//!
//! Where the updates of all groups are kept stands in `rollouts`; when one begins, fails and ends is decided in
//! `reconcile/rollout.rs`.

use alloc::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::{
    desired::{HookPoint, Hooks, NodeSpec, Probes},
    hold::HoldCode,
    id::{LogicalNodeId, RevisionDigest},
    redact::Redacted,
    time::{Millis, Timestamp},
};

/// A revision that served, with what it takes to go back to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prior {
    /// The digest of `spec`.
    pub revision: RevisionDigest,
    /// What its nodes are.
    pub spec: Arc<NodeSpec>,
    /// What was asked of them.
    #[serde(default, skip_serializing_if = "Probes::is_empty")]
    pub probes: Probes,
    /// What ran around their starts and stops.
    #[serde(default, skip_serializing_if = "Hooks::is_empty")]
    pub hooks: Hooks,
}

/// A hook that completed, or may have, while an update was under way: there is no way back past it (R138).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hooked {
    /// Of which slot.
    pub slot: LogicalNodeId,
    /// Which hook.
    pub point: HookPoint,
}

/// An attempt of the new revision that failed in a way that turns the update back (D4).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failing {
    /// Of which slot.
    pub slot: LogicalNodeId,
    /// What went wrong, cleaned.
    pub why: Redacted,
}

/// The time that is not counted against an update, because it could not move (R175).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadlinePause {
    /// What is left of its patience, while its clock stands.
    pub left: Option<Millis>,
    /// How many drivers took it over and gave it its patience anew, since it last came on.
    pub takeovers: u32,
}

impl DeadlinePause {
    fn is_none(&self) -> bool {
        *self == Self::default()
    }
}

/// A group's update under way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollout {
    /// The revision that it leads to.
    pub target: RevisionDigest,
    /// The revision that served before it, if one did.
    pub prior: Option<Prior>,
    /// True if it goes back to what served before an update that failed; it is never reverted itself.
    pub reverts: bool,
    /// When it began.
    pub since: Timestamp,
    /// The most nodes of the target revision that were ready at once.
    pub done: u32,
    /// How long it may go without a further one.
    pub patience: Millis,
    /// When it has failed; never while it is paused, its clock stands, or its group was held for it.
    pub deadline: Option<Timestamp>,
    /// What is not counted against it.
    #[serde(default, skip_serializing_if = "DeadlinePause::is_none")]
    pub respite: DeadlinePause,
    /// True while an operator lets no further node give way.
    pub paused: bool,
    /// The first hook of the group that completed since it began, if one did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hooked: Option<Hooked>,
    /// The first attempt of the new revision whose failure turns it back, if one did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failing: Option<Failing>,
}

/// Why an update moves no node at present.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freeze {
    /// An operator paused it: what it had begun goes on, and whatever begins anew does so at the revision it had.
    Paused,
    /// It failed and is held, by this code: moreover nothing new is made of its revision.
    Stalled(HoldCode),
}

impl Freeze {
    /// True where it failed and is held.
    pub const fn is_stalled(self) -> bool {
        matches!(self, Self::Stalled(_))
    }
}

/// Why an update cannot be taken back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RollbackUnavailable {
    /// It goes back already, and a way back is never reverted.
    #[error("it goes back already to what served before")]
    GoesBack,
    /// No other revision has served.
    #[error("nothing served before it")]
    NothingServed,
}

impl Rollout {
    /// True if it leads back to what served: by itself, or from the next pass on, where that is what is declared.
    pub fn goes_back(&self, declared: RevisionDigest) -> bool {
        self.reverts || self.prior.as_ref().is_some_and(|prior| prior.revision == declared)
    }

    /// What it is taken back to, where `declared` is the revision that its group is to be of.
    ///
    /// # Errors
    /// Says why there is no way back; a way back has none itself (C10).
    pub fn rollback_target(&self, declared: RevisionDigest) -> Result<&Prior, RollbackUnavailable> {
        if self.goes_back(declared) {
            return Err(RollbackUnavailable::GoesBack);
        }
        self.prior.as_ref().ok_or(RollbackUnavailable::NothingServed)
    }

    /// Gives it its whole patience again, unless it is paused.
    pub(crate) fn begin_patience(&mut self, now: Timestamp) {
        self.deadline = (!self.paused).then(|| now.after(self.patience));
        self.respite = DeadlinePause::default();
    }

    /// It does not fail before it is given its patience again.
    pub(crate) const fn end_patience(&mut self) {
        (self.deadline, self.respite.left) = (None, None);
    }
}
