//! The model's rules for the first steps of an update: the trial of a new node, and the canary.

use reconciler_core::{
    desired::{GroupKind, JoinMode, ProbeKind, RunNodeGroupSpec, UpdateWatch},
    id::LogicalNodeId,
    observed::{NodeRecord, NodeStage},
    release::Kind,
    time::Timestamp,
};

use super::{
    group::{GroupView, is_off, to_run},
    node::{is_cut_off, is_live, serves},
};

const TRIAL_MS: u64 = 5_000;

fn is_probed(record: &NodeRecord) -> bool {
    ProbeKind::ALL.into_iter().any(|kind| record.has_probe(kind))
}

/// When a ready node passes the trial. `None` if it needs no more time for that.
fn passes_at(record: &NodeRecord, watched_since: Timestamp) -> Option<Timestamp> {
    let (NodeStage::HandedOff { member, .. } | NodeStage::Dormant { member, completed: None, .. }) =
        &record.stage
    else {
        return None;
    };
    let settle = if record.spec.join == JoinMode::Probe { 0 } else { record.policy.settle.get() };
    let started =
        member.joined_at.as_millis().saturating_sub(settle).max(watched_since.as_millis());
    (!is_probed(record)).then(|| Timestamp::from_millis(started + TRIAL_MS))
}

impl<'a> GroupView<'a> {
    /// The group, if it is a service that goes forward to a new revision.
    fn advancing(&self) -> Option<&'a RunNodeGroupSpec> {
        let spec = self.spec.filter(|it| it.policy.kind == GroupKind::Service && to_run(it) > 0)?;
        let advances = match self.state.rollout(self.name) {
            None => self.records().any(|record| record.revision != spec.revision),
            Some(known) if known.target == spec.revision => !known.reverts,
            Some(known) => known.prior.as_ref().map(|it| it.revision) != Some(spec.revision),
        };
        advances.then_some(spec)
    }

    /// The ready new nodes with the times at which they pass. `None` if there is no trial.
    pub(super) fn trial(&self) -> Option<Vec<(LogicalNodeId, Timestamp)>> {
        let spec = self.advancing()?;
        self.shape
            .origin()
            .groups
            .get(self.name)
            .filter(|it| it.watch == UpdateWatch::FirstNode)?;
        if self.state.rollout(self.name).is_some_and(|known| known.prior.is_none()) {
            return None;
        }
        let attempts = self.records().flat_map(NodeRecord::attempts);
        let new = attempts.filter(|r| r.slot.index < spec.count && r.revision == spec.revision);
        let passes_at = |record: &NodeRecord| passes_at(record, self.state.watched_since());
        let open =
            |r: &NodeRecord| Some((r.slot.clone(), passes_at(r).filter(|at| *at > self.now)?));
        let restarts = |record: &NodeRecord| record.is_stopping() && !is_probed(record);
        new.filter(|record| serves(record) && !restarts(record)).map(open).collect()
    }

    pub(super) fn trial_ends(&self) -> Option<Timestamp> {
        self.trial()?.into_iter().map(|(_, at)| at).min()
    }

    /// True if the last release that changed the group is a person's rollback.
    fn is_restored(&self) -> bool {
        let mut kind = None;
        for release in &self.shape.origin().releases.list {
            if release.groups.contains_key(self.name) {
                kind = Some(release.kind);
            }
        }
        kind == Some(Kind::Rollback)
    }

    /// Limits the numbers of candidates to start and of ready nodes to stop.
    pub(super) fn cautious(&self, mut may_add: usize, mut may_take: usize) -> (usize, usize) {
        let Some(spec) = self.advancing() else { return (may_add, may_take) };
        let begun = |counts: &dyn Fn(&NodeRecord) -> bool| {
            let has_begun = |index: &u32| {
                self.records().find(|r| r.slot.index == *index).is_none_or(|record| {
                    let is_new = |r: &NodeRecord| r.revision == spec.revision && counts(r);
                    let changes = record.attempts().any(is_new) || !is_live(record);
                    let is_new_in_reach = record.attempts().any(|r| is_new(r) && !is_cut_off(r));
                    (is_new_in_reach || (changes && !is_cut_off(record)))
                        && self.occupied(record).is_none()
                })
            };
            (0..spec.count).filter(|index| !is_off(spec, *index)).filter(has_begun).count()
        };
        if self.trial().is_some() {
            let is_first = may_add == 0 && begun(&|record| !record.spec.awaits_place()) == 0;
            may_take = may_take.min(is_first.into());
        }
        if self.is_restored() {
            return (may_add, may_take);
        }
        let known = self.state.rollout(self.name).filter(|known| known.target == spec.revision);
        let canary = self.shape.settings(self.name).and_then(|settings| settings.canary);
        if let Some(nodes) = canary.filter(|nodes| known.map_or(0, |known| known.done) < *nodes) {
            let left = (nodes as usize).saturating_sub(begun(&|_| true));
            may_add = may_add.min(left);
            may_take = may_take.min(left - may_add);
        }
        (may_add, may_take)
    }
}
