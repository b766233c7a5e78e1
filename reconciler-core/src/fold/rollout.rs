//! Folding what becomes of an update.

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

/// What becomes of a group's update.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RolloutChange {
    /// Nodes are to give way to another revision.
    Begin {
        /// Which.
        target: RevisionDigest,
        /// What served before, if anything did.
        prior: Option<Box<Prior>>,
        /// True if it goes back to what served before a failed update.
        reverts: bool,
        /// How long it may go without progress.
        patience: Millis,
    },
    /// It had no way back, and a node of another revision has come to serve.
    Served(Box<Prior>),
    /// More nodes of the new revision are ready than ever before.
    Progress {
        /// How many.
        done: u32,
        /// How long it may go without a further one.
        patience: Millis,
    },
    /// Time says nothing of its revision at present: its clock stands.
    Wait,
    /// Its clock runs on from where it stood.
    GoOn,
    /// It has failed, and the group goes back to what served before.
    Revert {
        /// To what.
        to: Box<Prior>,
        /// What went wrong.
        text: Redacted,
    },
    /// It has failed, and the group is held as it stands.
    Fail {
        /// The hold.
        code: HoldCode,
        /// What went wrong.
        text: Redacted,
    },
    /// Every wanted node is of the new revision and ready, or none is wanted any more.
    End,
}

impl RolloutChange {
    /// The same change under an operation that goes back, if `goes_back`: an update that begins there is the way back,
    /// and is not reverted either (D10).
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
                    (target, prior.map(|prior| *prior)),
                    reverts,
                    patience,
                    now,
                );
            }
            RolloutChange::Served(prior) => {
                let Some(rollout) = self.rollouts.get_mut(group) else { return Verdict::Stale };
                rollout.prior = Some(*prior);
                // A pass makes one change to an update, and another may be due.
                self.mark_group(group, 0);
            }
            RolloutChange::Progress { done, patience } => {
                let Some(rollout) = self.rollouts.get_mut(group) else { return Verdict::Stale };
                (rollout.done, rollout.patience) = (done, patience);
                rollout.begin_patience(now);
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
            RolloutChange::Revert { text, .. } => {
                // Going back is a shape of its own; until that is live, nothing has changed.
                self.tell_update(group, text);
                return Verdict::Unchanged;
            }
            RolloutChange::Fail { code, text } => self.stall(group, code, text, now),
            RolloutChange::End => {
                let Some(over) = self.rollouts.remove(group) else { return Verdict::Stale };
                let text = format!("the update to {} is over", over.target.short());
                self.tell_update(group, Redacted::new(&text));
                self.end_stall(group);
            }
        }
        self.dirty_rollouts.insert(group.clone());
        Verdict::Applied
    }

    fn begin_rollout(
        &mut self,
        group: &GroupId,
        (target, prior): (RevisionDigest, Option<Prior>),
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
            // What was done under an update that this one follows half way is not undone by it either.
            hooked: self.rollouts.get(group).and_then(|known| known.hooked.clone()),
            failing: None,
        };
        rollout.begin_patience(now);
        if rollout.prior.is_none() {
            // The next pass may find it a way back, also where no slot moves.
            self.mark_group(group, 0);
        }
        self.tell_update(group, begins(&rollout));
        self.rollouts.insert(group.clone(), rollout);
        self.end_stall(group);
    }

    /// Another driver has the run; true if that changed an update.
    ///
    /// Nothing tells when the last one died, and so how long nothing could move: an update gets its whole patience,
    /// counted from the first decision.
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

    /// An operator pauses an update, or lets it go on.
    pub(super) fn fold_paused(&mut self, group: &GroupId, paused: bool, now: Timestamp) -> Verdict {
        let Some(rollout) = self.rollouts.get_mut(group) else { return Verdict::Stale };
        if core::mem::replace(&mut rollout.paused, paused) == paused {
            return Verdict::Unchanged;
        }
        rollout.begin_patience(now);
        let text = if paused { "the update is paused" } else { "the update goes on" };
        self.tell_update(group, Redacted::new(text));
        self.dirty_rollouts.insert(group.clone());
        self.mark_group(group, 0);
        Verdict::Applied
    }

    fn tell_update(&mut self, group: &GroupId, text: Redacted) {
        self.tell(group, EventKind::Update(text));
    }

    fn stall(&mut self, group: &GroupId, code: HoldCode, text: Redacted, now: Timestamp) {
        if let Some(rollout) = self.rollouts.get_mut(group) {
            rollout.end_patience();
        }
        self.tell(group, EventKind::Held(code, text.clone()));
        if let Some(state) = self.group_mut(group) {
            state.hold = Some(Hold { code, text, since: now });
        }
        self.mark_hold(group);
        self.mark_group(group, 0);
    }

    /// Another update, or none, is wanted: that the last one stalled holds nothing any more.
    fn end_stall(&mut self, group: &GroupId) {
        let hold = self.group(group).and_then(|state| state.hold());
        if hold.is_some_and(|hold| hold.code.is_of_update()) {
            self.release_group(group);
        }
    }
}

fn begins(rollout: &Rollout) -> Redacted {
    let target = rollout.target.short();
    let from = rollout.prior.as_ref().map(|prior| prior.revision.short());
    let text: String = match from {
        _ if rollout.reverts => format!("goes back to {target}"),
        Some(from) => format!("an update from {from} to {target} begins"),
        None => format!("an update to {target} begins"),
    };
    Redacted::new(&text)
}
