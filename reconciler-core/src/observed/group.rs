//! One group as observed: its records, its hold, what nobody accounts for, and the counts over its records.
//!
//! The counts are kept by [`ClusterState`](super::ClusterState), through which every change goes.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};

use super::{
    index::{
        counts::{Count, Share, Tally},
        node_block::Leaf,
        node_map::Fleet,
        shared::Shared,
    },
    node::{
        record::{AttemptSide, NodeRecord},
        stage::{NodeStage, StageName},
    },
};
use crate::{
    desired::{Brief, DesiredRunState, RunNodeGroupSpec},
    effect::OwnedLease,
    hold::{Hold, HoldCode},
    id::{ProviderName, RevisionDigest, Uuid},
    limits,
    time::{Millis, Timestamp},
};

/// One group as observed.
#[derive(Clone, Debug, Default)]
pub struct GroupState {
    pub(crate) fleet: Fleet,
    pub(crate) hold: Option<Hold>,
    pub(crate) orphans: BTreeMap<ProviderName, Vec<OwnedLease>>,
    /// When a record of this group was last reaped; a listing begun before that says nothing of its slots.
    pub(crate) reaped_at: Timestamp,
    /// When how many unproven signs were believed; kept for [`limits::MASS_WINDOW`] and recalled from what is journaled.
    pub(crate) doubts: Vec<(Timestamp, u32)>,
    pub(crate) tally: Tally,
}

impl GroupState {
    /// The record of one index.
    pub fn record(&self, index: u32) -> Option<&Shared<NodeRecord>> {
        self.fleet.get(index)
    }

    /// Every record in order.
    pub fn records(&self) -> impl Iterator<Item = &Shared<NodeRecord>> {
        self.fleet.iter()
    }

    /// Every record from one index on.
    pub fn records_from(&self, index: u32) -> impl Iterator<Item = &Shared<NodeRecord>> {
        self.fleet.iter_from(index)
    }

    /// Every record but those of blocks in which all are settled just as `wanted` says.
    pub(crate) fn unsettled_as(
        &self,
        wanted: &RunNodeGroupSpec,
    ) -> impl Iterator<Item = &Shared<NodeRecord>> {
        let open = |(_, leaf): &(u32, &Leaf)| leaf.settled_as(wanted) != u64::MAX;
        self.fleet.leaves().filter(open).flat_map(|(_, leaf)| leaf.records())
    }

    /// Every record of another revision than `revision`; blocks that an update has left behind are not read.
    pub(crate) fn others(
        &self,
        revision: RevisionDigest,
    ) -> impl Iterator<Item = &Shared<NodeRecord>> {
        let mixed = self.fleet.leaves().filter(move |(_, leaf)| !leaf.is_all_of(revision));
        mixed.flat_map(|(_, leaf)| leaf.records()).filter(move |it| it.revision != revision)
    }

    /// Every record that at `now` has been ready for less than `span`.
    pub(crate) fn newly_ready(
        &self,
        span: Millis,
        now: Timestamp,
    ) -> impl Iterator<Item = &Shared<NodeRecord>> {
        let new = move |since: Option<Timestamp>| since.is_some_and(|at| at.after(span) > now);
        let blocks = self.fleet.leaves().filter(move |(_, leaf)| new(leaf.last_ready));
        let records = blocks.flat_map(|(_, leaf)| leaf.records());
        records.filter(move |record| new(record.ready_since()) && record.is_ready())
    }

    /// In brief what all of its records are, if nothing else is to be known of the group to decide it.
    pub(super) fn brief(&self) -> Option<Brief> {
        if self.orphans.is_empty() { self.fleet.brief() } else { None }
    }

    /// True if its records are settled just as `wanted` says, and nothing is there beside them.
    pub(crate) fn is_settled_as(&self, wanted: &RunNodeGroupSpec) -> bool {
        self.orphans.is_empty() && self.fleet.is_settled_as(wanted)
    }

    /// How many records there are.
    pub const fn len(&self) -> usize {
        self.fleet.len()
    }

    /// True without records.
    pub const fn is_empty(&self) -> bool {
        self.fleet.is_empty()
    }

    /// The hold on the whole group, if any.
    pub const fn hold(&self) -> Option<&Hold> {
        self.hold.as_ref()
    }

    /// Owned resources of this group that no record accounts for (C4).
    pub fn orphans(&self) -> impl Iterator<Item = (&ProviderName, &OwnedLease)> {
        self.orphans.iter().flat_map(|(provider, owned)| owned.iter().map(move |o| (provider, o)))
    }

    /// How many owned resources without a record stand where a node of the first `count` slots should: more than the
    /// slots that own nothing leave room for. What goes while there are any can not be followed (C4, C10).
    pub(crate) fn crowded(&self, count: u32) -> u32 {
        let orphans = self.strays();
        if orphans == 0 {
            return 0;
        }
        let within = self.records().take_while(|record| record.slot.index < count);
        let owning = u32::try_from(within.filter(|r| r.may_own()).count()).unwrap_or(u32::MAX);
        orphans.saturating_sub(count.saturating_sub(owning))
    }

    /// How many of those take a place: one that is spent takes nothing but its name.
    pub fn strays(&self) -> u32 {
        let taking = self.orphans().filter(|(_, owned)| !owned.site.spent).count();
        u32::try_from(taking).unwrap_or(u32::MAX)
    }

    /// What no record accounts for and stands under the name of the record's slot where that gets its leases. What is
    /// the record's own attempt and revision is none: who asks for that gets it.
    pub fn squatter(&self, record: &NodeRecord) -> Option<&OwnedLease> {
        let squats = |owned: &&OwnedLease| {
            owned.slot.index == record.slot.index
                && (owned.attempt != record.attempt.uuid || owned.is_other_than(record.revision))
        };
        self.orphans.get(&record.spec.provider)?.iter().find(squats)
    }

    /// What `provider` holds of `attempt` without a record, if nothing else is proven to be of it (R160).
    pub(crate) fn made_before(
        &self,
        provider: &ProviderName,
        attempt: Uuid,
    ) -> Option<&OwnedLease> {
        let mut own =
            self.orphans().filter(|(_, one)| one.attempt == attempt && !one.site.unproven);
        let (at, owned) = own.next()?;
        (at == provider && own.next().is_none()).then_some(owned)
    }

    /// The indices of the records whose name is taken so, in order.
    pub(crate) fn squatted(&self) -> impl Iterator<Item = u32> {
        let slots: BTreeSet<u32> = self.orphans().map(|(_, owned)| owned.slot.index).collect();
        let records = slots.into_iter().filter_map(|index| self.record(index));
        records.filter(|r| self.squatter(r).is_some()).map(|record| record.slot.index)
    }

    /// How many slots have nothing yet, and cannot get it because their name is taken.
    pub fn occupied(&self) -> u32 {
        let records = self.squatted().filter_map(|index| self.record(index));
        let waits = records.filter(|record| matches!(record.stage, NodeStage::New)).count();
        u32::try_from(waits).unwrap_or(u32::MAX)
    }

    /// How many records are in `stage`.
    pub fn in_stage(&self, stage: StageName) -> u32 {
        self.tally.in_stage(stage)
    }

    /// How many nodes are ready.
    pub fn ready(&self) -> u32 {
        self.tally.get(Count::Ready)
    }

    /// How many of the first `count` nodes are ready.
    pub fn ready_within(&self, count: u32) -> u32 {
        let beyond = self.records_from(count).filter(|record| record.is_ready()).count();
        self.ready().saturating_sub(u32::try_from(beyond).unwrap_or(u32::MAX))
    }

    /// How many slots are held.
    pub fn held(&self) -> u32 {
        self.tally.get(Count::Held)
    }

    /// How many slots have an attempt that is being deleted.
    pub fn deleting(&self) -> u32 {
        self.tally.get(Count::Deleting)
    }

    /// How many slots have an effect on its way or an unknown outcome.
    pub fn busy(&self) -> u32 {
        self.tally.get(Count::Busy)
    }

    /// How many slots have an attempt that failed, or that follows one that did and does not serve yet.
    pub fn failing(&self) -> u32 {
        self.tally.get(Count::Failing)
    }

    /// For how many attempts a provider may hold something: live, deleting and unresolved ones.
    pub fn owning(&self) -> u32 {
        self.tally.get(Count::Owning).saturating_add(self.tally.get(Count::OwningSeconds))
    }

    /// How many of those stand beside the present attempt of their slot.
    pub fn owning_seconds(&self) -> u32 {
        self.tally.get(Count::OwningSeconds)
    }

    /// How many slots have a second attempt: a candidate, or one that gave way.
    pub fn seconds(&self) -> u32 {
        self.tally.get(Count::Seconds)
    }

    /// How many nodes are in doubt: a listing lacked them, or said without proof that they ended, or their liveness
    /// probe fails.
    pub fn doubted(&self) -> u32 {
        self.tally.get(Count::Doubted)
    }

    /// How many unproven signs were believed within the window that ends at `now`.
    pub(crate) fn recent_doubts_at(&self, now: Timestamp) -> u32 {
        let recent = self.doubts.iter().filter(|(at, _)| now.since(*at) < limits::MASS_WINDOW);
        recent.fold(0, |sum, (_, count)| sum.saturating_add(*count))
    }

    /// The same; what is older is forgotten.
    pub(crate) fn recent_doubts(&mut self, now: Timestamp) -> u32 {
        self.doubts.retain(|(at, _)| now.since(*at) < limits::MASS_WINDOW);
        self.recent_doubts_at(now)
    }

    /// Recalls the signs that an earlier driver believed (C9): one for each slot that its liveness probe lately got a new
    /// node, and as many as may be where they had come to hold the group.
    pub(super) fn recall_doubts(&mut self, now: Timestamp) {
        let known = u32::try_from(self.len()).unwrap_or(u32::MAX);
        let most =
            self.records().next().map_or(0, |record| record.policy.mass_max(known).min(known));
        let recent = |at: &Timestamp| now.since(*at) < limits::MASS_WINDOW;
        let revived = self.records().filter_map(|it| it.revived.iter().copied().find(recent));
        let brake = self.hold().filter(|hold| hold.code == HoldCode::MassUnhealthy);
        let rest = brake.into_iter().map(|hold| hold.since).cycle();
        self.doubts = revived.chain(rest).take(most as usize).map(|at| (at.min(now), 1)).collect();
    }

    /// How many workloads were started, and run or ended well.
    pub fn started(&self) -> u32 {
        self.tally.get(Count::Started)
    }

    /// How many nodes of a job are complete.
    pub fn completed(&self) -> u32 {
        self.tally.get(Count::Completed)
    }

    /// True if the workload of some record is of an earlier round than it is to be.
    pub fn is_behind(&self, power: &DesiredRunState) -> bool {
        let least = power.least_round();
        let slot = |(index, round)| self.record(index).is_some_and(|record| record.round < round);
        self.tally.rounds().iter().any(|(round, _)| *round < least) || power.slot_rounds().any(slot)
    }

    /// True if a workload may still run in a slot beyond the first `count`, and may still be ended.
    ///
    /// Asks from the highest index down: what goes, goes from the lowest, so that the first answer is mostly the last.
    pub fn runs_beyond(&self, count: u32) -> bool {
        let beyond = self.fleet.iter_down().take_while(|record| record.slot.index >= count);
        let untouchable = |hold: &Hold| crate::hold::forbids_everything(hold.code);
        beyond.filter(|r| !r.hold.as_deref().is_some_and(untouchable)).any(|r| r.may_run())
    }

    /// True if a workload that is switched off may still run, and no hold keeps it from being ended.
    pub(crate) fn runs_though_off(&self, wanted: &RunNodeGroupSpec) -> bool {
        if self.hold().is_some_and(|hold| !hold.code.is_of_update()) {
            return false;
        }
        let runs = |record: &Shared<NodeRecord>| {
            record.blocking_hold().is_none() && record.is_live() && record.may_run()
        };
        if wanted.power.is_all_off() {
            // The counts spare a group that rests the walk.
            let some = self.started() > self.completed() || self.busy() > 0;
            return some && self.fleet.iter_down().any(runs);
        }
        wanted.power.off_slots(wanted.count).filter_map(|index| self.record(index)).any(runs)
    }

    /// How many records implement `revision`.
    pub fn at_revision(&self, revision: RevisionDigest) -> u32 {
        self.share(revision).map_or(0, |share| share.records)
    }

    /// The revisions that its records implement.
    pub(crate) fn present_revisions(&self) -> impl Iterator<Item = RevisionDigest> {
        self.tally.shares().iter().filter(|share| share.records > 0).map(|share| share.revision)
    }

    /// How many nodes of `revision` are ready.
    pub fn ready_at(&self, revision: RevisionDigest) -> u32 {
        self.share(revision).map_or(0, |share| share.get(Count::Ready))
    }

    /// How many of those have a liveness probe that does not pass.
    pub(crate) fn on_trial_at(&self, revision: RevisionDigest) -> u32 {
        self.share(revision).map_or(0, |share| share.get(Count::OnTrial))
    }

    /// How many nodes of `revision` are ready and pass every probe: how far an update to it has come.
    pub(crate) fn proven_at(&self, revision: RevisionDigest) -> u32 {
        self.ready_at(revision).saturating_sub(self.on_trial_at(revision))
    }

    /// How many workloads of `revision` were started, and run or ended well.
    pub fn started_at(&self, revision: RevisionDigest) -> u32 {
        self.share(revision).map_or(0, |share| share.get(Count::Started))
    }

    /// How many nodes of `revision` are complete.
    pub fn completed_at(&self, revision: RevisionDigest) -> u32 {
        self.share(revision).map_or(0, |share| share.get(Count::Completed))
    }

    /// How many records implement another revision than `revision`, and how many of those are not destroyed yet.
    pub fn outdated(&self, revision: RevisionDigest) -> (u32, u32) {
        let others = self.tally.shares().iter().filter(|share| share.revision != revision);
        others.fold((0, 0), |(all, left), share| {
            let standing = share.records.saturating_sub(share.get(Count::Gone));
            (u32::saturating_add(all, share.records), u32::saturating_add(left, standing))
        })
    }

    /// How many nodes and candidates of `revision` are held because they failed too often or were refused.
    pub fn stuck(&self, revision: RevisionDigest) -> u32 {
        let present = self.share(revision).map_or(0, |share| share.get(Count::Stuck));
        if self.tally.get(Count::StuckSeconds) == 0 {
            return present;
        }
        let seconds = self.records().filter_map(|record| record.side(AttemptSide::Second));
        let stuck = seconds.filter(|one| one.is_stuck() && one.revision == revision).count();
        present.saturating_add(u32::try_from(stuck).unwrap_or(u32::MAX))
    }

    fn share(&self, revision: RevisionDigest) -> Option<&Share> {
        self.tally.shares().iter().find(|share| share.revision == revision)
    }
}
