//! A group with `together`, seen as one unit.

use alloc::vec::Vec;

use super::{job::JobWait, run_state::is_behind};
use crate::{
    cost::Gate,
    desired::{HookPoint, RunNodeGroupSpec},
    id::LogicalNodeId,
    observed::{ClusterState, NodeRecord, NodeStage, job::Roster},
    reconcile::wait::Wait,
};

pub struct Unit<'a> {
    wanted: &'a RunNodeGroupSpec,
    /// The current attempt of each desired slot.
    slots: Vec<Option<&'a NodeRecord>>,
    /// A node beyond the count that still runs, and could join the next start with its old rank.
    leaver: Option<&'a LogicalNodeId>,
}

impl<'a> Unit<'a> {
    pub fn of(observed: &'a ClusterState, wanted: &'a RunNodeGroupSpec) -> Self {
        let state = observed.group(&wanted.group);
        let record = |index| state?.record(index).map(AsRef::as_ref);
        let mut all = state.into_iter().flat_map(|group| group.records());
        let leaver =
            all.find(|it| it.slot.index >= wanted.count && it.may_run() && !it.is_cut_off());
        Self {
            wanted,
            leaver: leaver.map(|it| &it.slot),
            slots: (0..wanted.count).map(record).collect(),
        }
    }

    pub fn members(&self) -> impl Iterator<Item = &'a NodeRecord> {
        self.slots.iter().flatten().copied().filter(|record| record.spec.is_together())
    }

    pub fn roster(&self) -> Roster {
        let first = self.slots.first().and_then(|record| (*record)?.spec.location());
        Roster { size: self.wanted.count, first }
    }

    /// The first slot without a live attempt that has the revision of the others and `is_fine`.
    pub fn first_not(&self, is_fine: impl Fn(&NodeRecord) -> bool) -> Option<LogicalNodeId> {
        let revision = self.members().next().map(|record| record.revision);
        let counts = |it: &NodeRecord| it.is_live() && Some(it.revision) == revision && is_fine(it);
        let (index, _) = (0..).zip(&self.slots).find(|(_, record)| !record.is_some_and(counts))?;
        Some(LogicalNodeId::new(self.wanted.group.clone(), index))
    }

    /// The reason why no node may get a lease. If there is none, `gate` has reserved them all.
    pub fn refusal(&self, gate: Option<&mut Gate<'_>>) -> Option<Wait> {
        let has_place = |record: &NodeRecord| {
            // A new attempt keeps the hold of a crash loop until its retry is sent.
            let is_retried =
                matches!(record.stage, NodeStage::New) && record.crash_loop().is_some();
            let is_free = (record.blocking_hold().is_none() || is_retried) && !record.is_stranded();
            is_free && !record.spec.awaits_place() && !self.wanted.power.is_off(record.slot.index)
        };
        if let Some(slot) = self.first_not(has_place) {
            return Some(Wait::Job(JobWait::Peer(Some(slot))));
        }
        let (gate, mut new) = (gate?, self.members().filter(|record| !record.may_own()));
        new.find_map(|record| gate.refusal(record)).map(Wait::Money)
    }

    /// The first node that has more to do than to start.
    pub fn laggard(&self) -> Option<LogicalNodeId> {
        self.first_not(|record| {
            let is_idle = matches!(
                record.stage,
                NodeStage::LeaseCreated { endpoint: Some(_), .. } | NodeStage::EndpointKnown { .. }
            );
            let is_due = |point| {
                let mark = record.hook_mark(point).filter(|mark| record.hooks.awaits(*mark));
                mark.is_some() && record.policy.hooks.at(point).is_some()
            };
            let has_steps = record.is_open()
                || record.awaits_preparation()
                || is_behind(record, self.wanted)
                || is_due(HookPoint::PostStop)
                || is_due(HookPoint::PreStart);
            let is_off = self.wanted.power.is_off(record.slot.index) || record.is_cut_off();
            is_idle && !has_steps && !is_off && record.blocking_hold().is_none()
        })
        .or_else(|| self.leaver.cloned())
    }
}
