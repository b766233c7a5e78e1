//! The model's rules for the proof of new nodes.

use reconciler_core::{
    desired::{GroupKind, ProbeKind},
    id::LogicalNodeId,
    observed::{ClusterState, NodeRecord, ProbeVerdict},
    time::Timestamp,
};

use super::{
    group::{GroupView, records},
    node::{has_ended_well, is_open, is_probed, probe_status, ready_since, serves},
};

pub(super) fn observation_end(state: &ClusterState, record: &NodeRecord) -> Option<Timestamp> {
    let start = ready_since(record)?.max(state.watched_since());
    Some(start.after(record.policy.update.observation))
}

/// The first repeated probe that has not passed since the observation ended.
pub(super) fn awaited_probe(state: &ClusterState, record: &NodeRecord) -> Option<ProbeKind> {
    let checks = record.checks.as_deref().cloned().unwrap_or_default();
    let all = [(ProbeKind::Liveness, checks.liveness), (ProbeKind::Readiness, checks.readiness)];
    let is_awaited = |(kind, checked): &(ProbeKind, Option<Timestamp>)| {
        let status = probe_status(record, *kind);
        let passes = status.verdict == ProbeVerdict::Passing
            && status.failures == 0
            && status.trouble.is_none();
        let is_recent = Some(status.since).max(*checked) >= observation_end(state, record);
        is_probed(record, *kind) && !has_ended_well(record) && !(passes && is_recent)
    };
    all.into_iter().find(is_awaited).map(|(kind, _)| kind)
}

fn awaits_inspection(state: &ClusterState, record: &NodeRecord) -> bool {
    let has_probe =
        is_probed(record, ProbeKind::Liveness) || is_probed(record, ProbeKind::Readiness);
    let seen = record.checks.as_deref().and_then(|checks| checks.running).max(ready_since(record));
    !has_probe && !has_ended_well(record) && seen < observation_end(state, record)
}

/// The end of an observation that began again under a new driver, if that is still ahead.
pub(super) fn restarted_end(
    state: &ClusterState,
    record: &NodeRecord,
    now: Timestamp,
) -> Option<Timestamp> {
    let has_restarted = serves(record) && ready_since(record)? < state.watched_since();
    observation_end(state, record).filter(|end| has_restarted && *end > now)
}

impl<'a> GroupView<'a> {
    fn lacking_proof(&self) -> impl Iterator<Item = &'a NodeRecord> {
        let (state, count) = (self.state, self.wanted());
        records(state, self.name).filter(move |r| {
            let lacks = awaited_probe(state, r).is_some() || awaits_inspection(state, r);
            r.slot.index < count && serves(r) && lacks
        })
    }

    /// The new nodes of the update that lack proof.
    pub(super) fn unproven_of_update(&self) -> Vec<&'a NodeRecord> {
        let Some((spec, update)) = self.spec.zip(self.state.rollout(self.name)) else {
            return Vec::new();
        };
        if spec.policy.kind == GroupKind::Job || update.target != spec.revision {
            return Vec::new();
        }

        let is_new = |r: &&NodeRecord| {
            let end = ready_since(r).map(|at| at.after(spec.policy.update.observation));
            r.revision == spec.revision && end > Some(update.since)
        };
        // An edit that leaves nothing to prove counts at once, and not only when the node has its new policy.
        let needs_none = spec.policy.update.observation.get() == 0
            && spec.policy.probes.is_empty()
            && update.since >= self.state.watched_since();
        let is_excused = |r: &&NodeRecord| needs_none && r.policy != spec.policy;

        self.lacking_proof().filter(is_new).filter(|r| !is_excused(r)).collect()
    }

    /// The nodes that lack proof, and that the move of a ready node waits for.
    pub(super) fn unproven_of_moves(&self) -> Vec<&'a NodeRecord> {
        let is_moving =
            |r: &NodeRecord| r.slot.index < self.wanted() && serves(r) && self.must_move(r);
        if self.update.is_some() || self.holds().is_some() || !self.records().any(is_moving) {
            return Vec::new();
        }
        self.lacking_proof().filter(|r| r.attempt.ordinal.get() > 1 && !self.must_move(r)).collect()
    }

    /// The slots that are inspected for their proof, and those that wait for a restarted observation.
    pub(super) fn proofs(&self) -> (Vec<LogicalNodeId>, Vec<(LogicalNodeId, Timestamp)>) {
        let (mut inspected, mut waiting) = (Vec::new(), Vec::new());
        for record in self.unproven_of_update().into_iter().chain(self.unproven_of_moves()) {
            let again = record.checks.as_deref().and_then(|checks| checks.inspect_at);
            let is_due = observation_end(self.state, record).max(again) <= Some(self.now);
            if is_due && awaits_inspection(self.state, record) && !is_open(record) {
                inspected.push(record.slot.clone());
            }
            let end = restarted_end(self.state, record, self.now);
            waiting.extend(end.map(|end| (record.slot.clone(), end)));
        }
        (inspected, waiting)
    }
}
