//! Folds changes to a group's update.

use alloc::{boxed::Box, format, string::String};

use super::{EventKind, Verdict};
use crate::{
    hold::{Hold, HoldCode},
    id::{GroupId, RevisionDigest},
    limits,
    observed::{ClusterState, DeadlinePause, Prior, Rollout},
    redact::Redacted,
    time::{Millis, Timestamp},
};

/// A change to the state of a group's update.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RolloutChange {
    /// An update to another revision starts.
    Begin {
        /// The new revision.
        target: RevisionDigest,
        /// The rollback target, if an earlier revision was serving.
        prior: Option<Box<Prior>>,
        /// True if this is the rollback of a failed update.
        reverts: bool,
        /// The progress deadline.
        patience: Millis,
    },
    /// The update had no rollback target, and a node of another revision has now become ready.
    Served(Box<Prior>),
    /// More nodes of the new revision are ready than ever before.
    Progress {
        /// The number of ready nodes.
        done: u32,
        /// The time allowed until the next one is ready.
        patience: Millis,
    },
    /// Suspends the progress deadline, because the delay is not the new revision's fault.
    Wait,
    /// Resumes the progress deadline.
    GoOn,
    /// The update failed, and the group is rolled back.
    Revert {
        /// The rollback target.
        to: Box<Prior>,
        /// The reason for the failure.
        text: Redacted,
    },
    /// The update failed, and the group is held.
    Fail {
        /// The code of the hold.
        code: HoldCode,
        /// The reason for the failure.
        text: Redacted,
    },
    /// The update is over: every desired node is ready at the new revision, or the group has none.
    End,
}

impl RolloutChange {
    /// If `goes_back`, marks an update that starts as a rollback, so that it is never rolled back
    /// itself.
    #[must_use]
    pub fn under(mut self, goes_back: bool) -> Self {
        if let Self::Begin { reverts, .. } = &mut self {
            *reverts |= goes_back;
        }
        self
    }
}

impl ClusterState {
    pub(super) fn fold_rollout(
        &mut self,
        group: &GroupId,
        change: RolloutChange,
        now: Timestamp,
    ) -> Verdict {
        match change {
            RolloutChange::Begin { target, prior, reverts, patience } => {
                self.begin_rollout(
                    group,
                    target,
                    prior.map(|prior| *prior),
                    reverts,
                    patience,
                    now,
                );
            }
            RolloutChange::Served(prior) => {
                let Some(rollout) = self.rollouts.get_mut(group) else { return Verdict::Stale };
                rollout.prior = Some(*prior);
                // A pass makes only one change to an update, so schedule another.
                self.mark_group(group, 0);
            }
            RolloutChange::Progress { done, patience } => {
                let Some(rollout) = self.rollouts.get_mut(group) else { return Verdict::Stale };
                (rollout.done, rollout.patience) = (done, patience);
                rollout.restart_deadline(now);
            }
            RolloutChange::Wait => {
                let Some(rollout) = self.rollouts.get_mut(group) else { return Verdict::Stale };
                let Some(deadline) = rollout.deadline.take() else { return Verdict::Unchanged };
                rollout.respite.left = Some(deadline.since(now));
            }
            RolloutChange::GoOn => {
                let Some(rollout) = self.rollouts.get_mut(group) else { return Verdict::Stale };
                let Some(left) = rollout.respite.left.take() else { return Verdict::Unchanged };
                rollout.deadline = Some(now.after(left));
            }
            RolloutChange::Revert { to, text } => {
                // A rollback is a new shape. Nothing changes until that shape is live.
                let text = format!("{text}; rolling back to {}", to.revision.short());
                self.emit_update(group, Redacted::new(&text));
                return Verdict::Unchanged;
            }
            RolloutChange::Fail { code, text } => self.stall(group, code, text, now),
            RolloutChange::End => {
                let Some(over) = self.rollouts.remove(group) else { return Verdict::Stale };
                let text = format!("the update to {} has finished", over.target.short());
                self.emit_update(group, Redacted::new(&text));
                self.end_stall(group);
            }
        }
        self.dirty_rollouts.insert(group.clone());
        Verdict::Applied
    }

    fn begin_rollout(
        &mut self,
        group: &GroupId,
        target: RevisionDigest,
        prior: Option<Prior>,
        reverts: bool,
        patience: Millis,
        now: Timestamp,
    ) {
        let done = self.group(group).map_or(0, |state| state.proven_at(target));
        let mut rollout = Rollout {
            target,
            prior,
            reverts,
            since: now,
            done,
            patience,
            deadline: None,
            respite: DeadlinePause::default(),
            paused: false,
            // A hook that ran during a superseded update still rules out a rollback.
            hooked: self.rollouts.get(group).and_then(|known| known.hooked.clone()),
            failing: None,
        };
        rollout.restart_deadline(now);
        if rollout.prior.is_none() {
            // The next pass may find a rollback target, even if no slot changes.
            self.mark_group(group, 0);
        }
        self.emit_update(group, start_message(&rollout));
        self.rollouts.insert(group.clone(), rollout);
        self.end_stall(group);
    }

    /// Adjusts updates after a new driver took over. Returns true if any changed.
    ///
    /// The length of the outage is unknown, so each update gets its full deadline again, counted
    /// from the first decision.
    pub(super) fn resume_rollouts(&mut self) -> bool {
        let mut changed = false;
        for (group, rollout) in &mut self.rollouts {
            let takeovers = rollout.respite.takeovers.saturating_add(1);
            if takeovers <= limits::UPDATE_TAKEOVERS_MAX && rollout.deadline.take().is_some() {
                rollout.respite = DeadlinePause { left: Some(rollout.patience), takeovers };
                self.dirty_rollouts.insert(group.clone());
                changed = true;
            }
        }
        changed
    }

    /// Pauses or resumes an update.
    pub(super) fn fold_paused(&mut self, group: &GroupId, paused: bool, now: Timestamp) -> Verdict {
        let Some(rollout) = self.rollouts.get_mut(group) else { return Verdict::Stale };
        if core::mem::replace(&mut rollout.paused, paused) == paused {
            return Verdict::Unchanged;
        }
        rollout.restart_deadline(now);
        let text = if paused { "the update is paused" } else { "the update is resumed" };
        self.emit_update(group, Redacted::new(text));
        self.dirty_rollouts.insert(group.clone());
        self.mark_group(group, 0);
        Verdict::Applied
    }

    fn emit_update(&mut self, group: &GroupId, text: Redacted) {
        self.emit(group, EventKind::Update(text));
    }

    fn stall(&mut self, group: &GroupId, code: HoldCode, text: Redacted, now: Timestamp) {
        if let Some(rollout) = self.rollouts.get_mut(group) {
            rollout.clear_deadline();
        }
        self.emit(group, EventKind::Held(code, text.clone()));
        if let Some(state) = self.group_mut(group) {
            state.hold = Some(Hold { code, text, since: now });
        }
        self.mark_hold(group);
        self.mark_group(group, 0);
    }

    /// Releases the hold of a stalled update that has ended or was superseded.
    fn end_stall(&mut self, group: &GroupId) {
        let hold = self.group(group).and_then(|state| state.hold());
        if hold.is_some_and(|hold| hold.code.is_of_update()) {
            self.release_group(group);
        }
    }
}

fn start_message(rollout: &Rollout) -> Redacted {
    let target = rollout.target.short();
    let from = rollout.prior.as_ref().map(|prior| prior.revision.short());
    let text: String = match from {
        _ if rollout.reverts => format!("rolling back to {target}"),
        Some(from) => format!("updating from {from} to {target}"),
        None => format!("updating to {target}"),
    };
    Redacted::new(&text)
}
