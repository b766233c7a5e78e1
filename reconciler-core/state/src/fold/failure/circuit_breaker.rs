//! Prevents mass replacement. If too many nodes of a group appear broken at once without proof, the
//! group is held instead.
//!
//! An unproven signal is a listing that shows a workload as exited, a second listing that lacks a
//! lease, or a failing liveness probe. An observed exit, an inspection by id and an effect's own
//! result are proof, and never count here. A suspected node keeps its stage until an inspection
//! confirms or clears the suspicion.

use crate::{
    effect::{ExitStatus, OwnedLease, WorkloadState},
    fold::{EventKind, Verdict},
    hold::{Hold, HoldCode},
    id::{AttemptId, GroupId, LogicalNodeId},
    limits,
    observed::{ClusterState, GroupState, NodeRecord},
    redact::Redacted,
    time::Timestamp,
};
use alloc::{format, vec::Vec};
use core::fmt::Display;
use reconciler_node::fold::{exit, node_update::NodeUpdate};

/// Unproven signals that `count` of the `known` nodes of a group are broken.
pub(crate) struct Signals {
    pub(crate) count: u32,
    pub(crate) known: u32,
    /// The most signals that are acted on within one window.
    pub(crate) limit: u32,
}

impl ClusterState {
    /// Counts `signals` and returns true if they are few enough to act on. Otherwise holds the
    /// group.
    pub(crate) fn accept_signals(
        &mut self,
        group: &GroupId,
        signals: &Signals,
        source: &dyn Display,
        now: Timestamp,
    ) -> bool {
        let Some(state) = self.group_mut(group) else { return true };
        let recent = state.recent_doubts(now);
        // After a scale-down, the earlier signals alone may be above the limit.
        if signals.count <= signals.limit.saturating_sub(recent) {
            if signals.count > 0 {
                state.doubts.push((now, signals.count));
            }
            return true;
        }
        if state.hold.is_some() {
            return false;
        }
        // The text is journaled once and its numbers go stale, so it says when they applied.
        let text = format!(
            "when the hold began, {source} reported {} of {} nodes as broken, after {recent} in \
             the previous {} minutes; the limit without confirmation is {}, so no node is created \
             or destroyed while they are inspected",
            signals.count,
            signals.known,
            limits::MASS_WINDOW.get() / 60_000,
            signals.limit,
        );
        let text = Redacted::new(&text);
        let event = EventKind::Held(HoldCode::MassUnhealthy, text.clone());
        state.hold = Some(Hold { code: HoldCode::MassUnhealthy, text, since: now });
        self.emit(group, event);
        self.mark_hold(group);
        self.mark_group(group, 0);
        false
    }

    /// Releases the hold once the remaining suspects are within the limit.
    pub(crate) fn reset_breaker(&mut self, group: &GroupId, now: Timestamp) {
        let Some(state) = self.group(group) else { return };
        if state.hold().is_none_or(|hold| hold.code != HoldCode::MassUnhealthy) {
            return;
        }
        let known = u32::try_from(state.len()).unwrap_or(u32::MAX);
        let policy = state.records().next().map(|record| record.policy.clone());
        let most = policy.map_or(0, |policy| policy.mass_max(known));
        let (doubted, recent) = (state.doubted(), state.recent_doubts_at(now));
        if doubted <= most.saturating_sub(recent) {
            self.release_group(group);
        }
    }

    /// Releases the holds that a listing has resolved.
    pub(crate) fn reset_breakers(&mut self, now: Timestamp) {
        let tripped = |hold: &Hold| hold.code == HoldCode::MassUnhealthy;
        let held: Vec<GroupId> = self
            .groups()
            .filter(|(_, group)| group.hold().is_some_and(tripped))
            .map(|(name, _)| name.clone())
            .collect();
        for group in held {
            self.reset_breaker(&group, now);
        }
    }

    /// Treats every remaining suspect as exited, after an operator released the group.
    pub(crate) fn confirm_suspects(&mut self, group: &GroupId, now: Timestamp) {
        self.confirm_probe_failures(group, now);
        let suspect = |record: &NodeRecord| record.suspect_since.is_some();
        for (slot, attempt) in
            self.group(group).map_or_else(Vec::new, |g| attempts_where(g, suspect))
        {
            let _ended = self.with(&slot, attempt, now, |f| {
                confirm_exit(f);
                Verdict::Applied
            });
        }
        if let Some(state) = self.group_mut(group) {
            state.doubts.clear();
        }
    }
}

/// True if a listing requested at `asked_at` shows an unexpected exit of the record's workload.
pub(crate) fn shows_exit(record: &NodeRecord, lease: &OwnedLease, asked_at: Timestamp) -> bool {
    let ended = match &lease.workload {
        // Many jobs succeeding at once is normal.
        WorkloadState::Exited { status, .. } => {
            !(*status == ExitStatus::Code(0) && record.may_complete())
        }
        WorkloadState::Absent => true,
        WorkloadState::Running { .. } | WorkloadState::Unknown => false,
    };
    let runs = record.stage.workload().is_some();
    ended
        && runs
        && !record.is_open()
        && !record.is_stopping()
        && record.deletion.is_none()
        && record.changed_at() < asked_at
}

/// Marks the node as suspected, so that it is inspected by its id.
pub(crate) fn suspect(f: &mut NodeUpdate<'_>) -> Verdict {
    if f.record.suspect_since.is_some() {
        return Verdict::Unchanged;
    }
    f.record.suspect_since = Some(f.now);
    Verdict::Applied
}

fn confirm_exit(f: &mut NodeUpdate<'_>) {
    let Some(lease) = f.record.stage.lease().cloned() else { return };
    let message = Redacted::new("it was still listed as exited when the group was released");
    exit::ended(f, lease, &ExitStatus::Unknown, message);
}

/// The attempts of a group that satisfy `predicate`.
pub(crate) fn attempts_where(
    group: &GroupState,
    predicate: impl Fn(&NodeRecord) -> bool,
) -> Vec<(LogicalNodeId, AttemptId)> {
    let attempts = group.records().flat_map(|record| record.attempts());
    attempts.filter(|one| predicate(one)).map(|one| (one.slot.clone(), one.attempt)).collect()
}
