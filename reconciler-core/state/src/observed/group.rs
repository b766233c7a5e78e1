//! The observed state of one group: its records, hold, orphans and counters.
//!
//! Every change goes through [`ClusterState`](super::ClusterState), which keeps the counters
//! current.

use crate::{
    desired::{DesiredRunState, GroupSummary, RunNodeGroupSpec},
    effect::{
        OwnedLease, WorkloadState,
        lease::{LeaseId, ProviderMetadata},
    },
    hold::{Hold, HoldCode},
    id::{ProviderName, RevisionDigest, Uuid},
    limits,
    observed::{
        index::{
            counts::{Count, Counters, RevisionCounters},
            node_block::NodeBlock,
            node_map::Fleet,
            occupancy::Occupancy,
            shared::Shared,
        },
        listings::Sighting,
    },
    time::{Millis, Timestamp},
};
use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec::Vec,
};
use reconciler_node::record::{
    node::{AttemptSide, NodeRecord},
    stage::{NodeStage, StageName},
};

/// The observed state of one group.
#[derive(Clone, Debug, Default)]
pub struct GroupState {
    #[doc(hidden)]
    pub fleet: Fleet,
    #[doc(hidden)]
    pub hold: Option<Hold>,
    #[doc(hidden)]
    pub orphans: BTreeMap<ProviderName, Vec<OwnedLease>>,
    #[doc(hidden)]
    pub sightings: BTreeMap<(ProviderName, LeaseId), Sighting>,
    /// When a record was last removed. A listing that started earlier is ignored for this group.
    #[doc(hidden)]
    pub reaped_at: Timestamp,
    /// When, and how many, unproven failures were acted on within [`limits::MASS_WINDOW`].
    #[doc(hidden)]
    pub doubts: Vec<(Timestamp, u32)>,
    #[doc(hidden)]
    pub counters: Counters,
    #[doc(hidden)]
    pub occupancy: Occupancy,
}

/// True for a stopped node on a forgotten host that has returned. It is removed only once its successor
/// `record` is ready, so it must not keep that from starting.
fn has_ended_elsewhere(orphan: &OwnedLease, record: &NodeRecord) -> bool {
    let sites = orphan.lease.handle.get(ProviderMetadata::SITE).zip(record.spec.site());
    sites.is_some_and(|(old, new)| old != new)
        && record.begun.is_some_and(|begun| begun <= orphan.fence)
        && !matches!(orphan.workload, WorkloadState::Running { .. })
}

impl GroupState {
    /// The record of slot `index`.
    #[inline]
    pub fn record(&self, index: u32) -> Option<&Shared<NodeRecord>> {
        self.fleet.get(index)
    }

    /// All records in index order.
    pub fn records(&self) -> impl Iterator<Item = &Shared<NodeRecord>> {
        self.fleet.iter()
    }

    /// The records from `index` on.
    pub fn records_from(&self, index: u32) -> impl Iterator<Item = &Shared<NodeRecord>> {
        self.fleet.iter_from(index)
    }

    /// All records, except those in blocks that are entirely settled as `wanted` declares.
    #[doc(hidden)]
    pub fn unsettled_as(
        &self,
        wanted: &RunNodeGroupSpec,
    ) -> impl Iterator<Item = &Shared<NodeRecord>> {
        let open = |(_, block): &(u32, &NodeBlock)| block.settled_as(wanted) != u64::MAX;
        self.fleet.blocks().filter(open).flat_map(|(_, block)| block.records())
    }

    /// The records of any revision other than `revision`. Fully updated blocks are skipped.
    #[doc(hidden)]
    pub fn others(&self, revision: RevisionDigest) -> impl Iterator<Item = &Shared<NodeRecord>> {
        let mixed = self.fleet.blocks().filter(move |(_, block)| !block.is_all_of(revision));
        mixed.flat_map(|(_, block)| block.records()).filter(move |it| it.revision != revision)
    }

    /// The records that have been ready for less than `span`.
    #[doc(hidden)]
    pub fn newly_ready(
        &self,
        span: Millis,
        now: Timestamp,
    ) -> impl Iterator<Item = &Shared<NodeRecord>> {
        let new = move |since: Option<Timestamp>| since.is_some_and(|at| at.after(span) > now);
        let blocks = self.fleet.blocks().filter(move |(_, block)| new(block.last_ready));
        let records = blocks.flat_map(|(_, block)| block.records());
        records.filter(move |record| new(record.ready_since()) && record.is_ready())
    }

    /// The group's summary, if that alone is enough to decide it.
    pub(super) fn summary(&self) -> Option<GroupSummary> {
        if self.orphans.is_empty() && self.occupancy.is_empty() {
            self.fleet.summary()
        } else {
            None
        }
    }

    /// Whether all records are settled as `wanted` declares, and there are no orphans.
    #[doc(hidden)]
    #[inline]
    pub fn is_settled_as(&self, wanted: &RunNodeGroupSpec) -> bool {
        self.orphans.is_empty() && self.fleet.is_settled_as(wanted)
    }

    /// The number of records.
    pub const fn len(&self) -> usize {
        self.fleet.len()
    }

    /// Whether there are no records.
    pub const fn is_empty(&self) -> bool {
        self.fleet.is_empty()
    }

    /// The hold on the whole group, if any.
    pub const fn hold(&self) -> Option<&Hold> {
        self.hold.as_ref()
    }

    /// The group's resources that have no record.
    pub fn orphans(&self) -> impl Iterator<Item = (&ProviderName, &OwnedLease)> {
        self.orphans.iter().flat_map(|(provider, owned)| owned.iter().map(move |o| (provider, o)))
    }

    /// How many orphans exceed the room left by the first `count` slots that own nothing.
    ///
    /// While there are any, a node that is removed could not be replaced.
    #[doc(hidden)]
    pub fn excess_orphans(&self, count: u32) -> u32 {
        let orphans = self.strays();
        if orphans == 0 {
            return 0;
        }
        let within = self.records().take_while(|record| record.slot.index < count);
        let owning = u32::try_from(within.filter(|r| r.may_own()).count()).unwrap_or(u32::MAX);
        orphans.saturating_sub(count.saturating_sub(owning))
    }

    /// The number of orphans that count towards the group's size. Exited ones occupy only their
    /// name.
    #[inline]
    pub fn strays(&self) -> u32 {
        let taking = self
            .orphans()
            .filter(|(_, owned)| {
                !owned.site.spent
                    && self
                        .record(owned.slot.index)
                        .is_none_or(|record| !has_ended_elsewhere(owned, record))
            })
            .count();
        u32::try_from(taking).unwrap_or(u32::MAX)
    }

    /// The orphan that occupies the name of the record's slot at its provider, if any.
    ///
    /// An orphan with the record's own attempt and revision does not count, because creating the
    /// lease would adopt it.
    pub fn squatter(&self, record: &NodeRecord) -> Option<&OwnedLease> {
        let squats = |owned: &&OwnedLease| {
            owned.slot.index == record.slot.index
                && !has_ended_elsewhere(owned, record)
                && (owned.attempt != record.attempt.uuid || owned.is_other_than(record.revision))
        };
        self.orphans.get(&record.spec.provider)?.iter().find(squats)
    }

    /// The orphan of `attempt` at `provider`, if it is the only one known to belong to that
    /// attempt.
    #[doc(hidden)]
    pub fn adoptable_orphan(&self, provider: &ProviderName, attempt: Uuid) -> Option<&OwnedLease> {
        let mut own =
            self.orphans().filter(|(_, one)| one.attempt == attempt && !one.site.unproven);
        let (at, owned) = own.next()?;
        (at == provider && own.next().is_none()).then_some(owned)
    }

    /// The indices of the records whose name an orphan occupies, in order.
    #[doc(hidden)]
    pub fn occupied_slots(&self) -> impl Iterator<Item = u32> {
        let slots: BTreeSet<u32> = self.orphans().map(|(_, owned)| owned.slot.index).collect();
        let records = slots.into_iter().filter_map(|index| self.record(index));
        records.filter(|r| self.squatter(r).is_some()).map(|record| record.slot.index)
    }

    /// The number of new slots that cannot get a lease because an orphan occupies their name.
    #[inline]
    pub fn occupied(&self) -> u32 {
        let records = self.occupied_slots().filter_map(|index| self.record(index));
        let waits = records.filter(|record| matches!(record.stage, NodeStage::New)).count();
        u32::try_from(waits).unwrap_or(u32::MAX)
    }

    /// How many records are in `stage`.
    #[inline]
    pub fn in_stage(&self, stage: StageName) -> u32 {
        self.counters.in_stage(stage)
    }

    /// How many nodes are ready.
    #[inline]
    pub fn ready(&self) -> u32 {
        self.counters.get(Count::Ready)
    }

    /// How many of the first `count` nodes are ready.
    #[inline]
    pub fn ready_within(&self, count: u32) -> u32 {
        let beyond = self.records_from(count).filter(|record| record.is_ready()).count();
        self.ready().saturating_sub(u32::try_from(beyond).unwrap_or(u32::MAX))
    }

    /// How many workloads were running when their site became unreachable.
    #[doc(hidden)]
    #[inline]
    pub fn cut_off(&self) -> u32 {
        self.counters.get(Count::CutOff)
    }

    /// How many of those are in a slot that should run.
    #[doc(hidden)]
    pub fn cut_off_on(&self, wanted: &RunNodeGroupSpec) -> u32 {
        if self.cut_off() == 0 || wanted.power.is_all_off() {
            return 0;
        }
        let off = wanted.power.off_slots(wanted.count).filter_map(|index| self.record(index));
        let others = off.chain(self.records_from(wanted.count));
        let others = others.filter(|record| record.is_cut_off() && record.is_started()).count();
        self.cut_off().saturating_sub(u32::try_from(others).unwrap_or(u32::MAX))
    }

    /// How many slots are held.
    #[inline]
    pub fn held(&self) -> u32 {
        self.counters.get(Count::Held)
    }

    /// How many slots have an attempt that is being deleted.
    #[inline]
    pub fn deleting(&self) -> u32 {
        self.counters.get(Count::Deleting)
    }

    /// True if a job, or a node on a rented machine, is being deleted.
    #[doc(hidden)]
    pub fn deletes_job(&self) -> bool {
        self.counters.get(Count::DeletingJob) > 0
    }

    /// How many slots have an effect in flight or of unknown outcome.
    #[inline]
    pub fn busy(&self) -> u32 {
        self.counters.get(Count::Busy)
    }

    /// How many nodes still count as ready, although a probe has failed that ends them.
    #[doc(hidden)]
    pub fn giving_up(&self) -> u32 {
        self.counters.get(Count::GivingUp)
    }

    /// How many slots have failed and are not ready again yet.
    #[inline]
    pub fn failing(&self) -> u32 {
        self.counters.get(Count::Failing)
    }

    /// How many slots wait after an exit with status 0 of a workload that was not stable.
    #[doc(hidden)]
    #[inline]
    pub fn exited_early(&self) -> u32 {
        self.counters.get(Count::ExitedEarly)
    }

    /// How many attempts may own a lease, including deleting and ambiguous ones.
    #[inline]
    pub fn owning(&self) -> u32 {
        self.counters.get(Count::Owning).saturating_add(self.counters.get(Count::OwningSeconds))
    }

    /// How many second attempts may own a lease.
    #[inline]
    pub fn owning_seconds(&self) -> u32 {
        self.counters.get(Count::OwningSeconds)
    }

    /// How many slots have a second attempt: a candidate, or one that was replaced.
    #[inline]
    pub fn seconds(&self) -> u32 {
        self.counters.get(Count::Seconds)
    }

    /// How many nodes are suspect: missing from a listing, reported as exited without proof, or
    /// failing their liveness probe.
    pub fn doubted(&self) -> u32 {
        self.counters.get(Count::Doubted)
    }

    /// How many unproven failures were acted on within the window that ends at `now`.
    #[doc(hidden)]
    #[inline]
    pub fn recent_doubts_at(&self, now: Timestamp) -> u32 {
        let recent = self.doubts.iter().filter(|(at, _)| now.since(*at) < limits::MASS_WINDOW);
        recent.fold(0, |sum, (_, count)| sum.saturating_add(*count))
    }

    /// Like `recent_doubts_at`, and also drops older entries.
    pub(crate) fn recent_doubts(&mut self, now: Timestamp) -> u32 {
        self.doubts.retain(|(at, _)| now.since(*at) < limits::MASS_WINDOW);
        self.recent_doubts_at(now)
    }

    /// Reconstructs the unproven failures that an earlier driver acted on.
    ///
    /// Each slot with a recent liveness restart counts as one. If the group has a `health.mass`
    /// hold, the count is filled up to the limit.
    pub(super) fn restore_doubts(&mut self, now: Timestamp) {
        let known = u32::try_from(self.len()).unwrap_or(u32::MAX);
        let most =
            self.records().next().map_or(0, |record| record.policy.mass_max(known).min(known));
        let recent = |at: &Timestamp| now.since(*at) < limits::MASS_WINDOW;
        let revived = self.records().filter_map(|it| it.revived.iter().copied().find(recent));
        let mass_hold = self.hold().filter(|hold| hold.code == HoldCode::MassUnhealthy);
        let rest = mass_hold.into_iter().map(|hold| hold.since).cycle();
        self.doubts = revived.chain(rest).take(most as usize).map(|at| (at.min(now), 1)).collect();
    }

    /// How many workloads are running or have completed.
    #[inline]
    pub fn started(&self) -> u32 {
        self.counters.get(Count::Started)
    }

    /// How many nodes of a job are complete.
    #[inline]
    pub fn completed(&self) -> u32 {
        self.counters.get(Count::Completed)
    }

    /// Whether any workload has a restart pending.
    pub fn is_behind(&self, power: &DesiredRunState) -> bool {
        let least = power.least_round();
        let slot = |(index, round)| self.record(index).is_some_and(|record| record.round < round);
        self.counters.rounds().iter().any(|(round, _)| *round < least)
            || power.slot_rounds().any(slot)
    }

    /// Whether a workload may still run in a slot beyond the first `count`, and may be stopped.
    ///
    /// Searches from the highest index. Slots are removed from the lowest, so the first one checked
    /// usually decides.
    #[inline]
    pub fn runs_beyond(&self, count: u32) -> bool {
        let beyond = self.fleet.iter_down().take_while(|record| record.slot.index >= count);
        let untouchable = |hold: &Hold| crate::hold::forbids_everything(hold.code);
        beyond.filter(|r| !r.hold.as_deref().is_some_and(untouchable)).any(|r| r.may_run())
    }

    /// Whether a workload that should be stopped may still run, and no hold prevents stopping it.
    #[doc(hidden)]
    pub fn runs_though_off(&self, wanted: &RunNodeGroupSpec) -> bool {
        if self.hold().is_some_and(|hold| !hold.code.is_of_update()) {
            return false;
        }
        let runs = |record: &Shared<NodeRecord>| {
            let can_stop = record.blocking_hold().is_none() && record.outage.is_none();
            can_stop && record.is_live() && record.may_run()
        };
        if wanted.power.is_all_off() {
            // The counters avoid scanning a group that is already stopped.
            let some = self.started() > self.completed() || self.busy() > 0;
            return some && self.fleet.iter_down().any(runs);
        }
        wanted.power.off_slots(wanted.count).filter_map(|index| self.record(index)).any(runs)
    }

    /// How many records implement `revision`.
    #[inline]
    pub fn at_revision(&self, revision: RevisionDigest) -> u32 {
        self.share(revision).map_or(0, |share| share.records)
    }

    /// The revisions that its records implement.
    #[doc(hidden)]
    pub fn present_revisions(&self) -> impl Iterator<Item = RevisionDigest> {
        self.counters.shares().iter().filter(|share| share.records > 0).map(|share| share.revision)
    }

    /// How many nodes of `revision` are ready.
    #[inline]
    pub fn ready_at(&self, revision: RevisionDigest) -> u32 {
        self.share(revision).map_or(0, |share| share.get(Count::Ready))
    }

    /// How many ready nodes of `revision` have a liveness probe that does not pass.
    #[doc(hidden)]
    #[inline]
    pub fn liveness_pending_at(&self, revision: RevisionDigest) -> u32 {
        self.share(revision).map_or(0, |share| share.get(Count::LivenessPending))
    }

    /// How many nodes of `revision` are ready and pass every probe. This measures an update's
    /// progress.
    #[doc(hidden)]
    #[inline]
    pub fn proven_at(&self, revision: RevisionDigest) -> u32 {
        self.ready_at(revision).saturating_sub(self.liveness_pending_at(revision))
    }

    /// How many workloads of `revision` are running or have completed.
    #[inline]
    pub fn started_at(&self, revision: RevisionDigest) -> u32 {
        self.share(revision).map_or(0, |share| share.get(Count::Started))
    }

    /// How many nodes of `revision` are complete.
    #[inline]
    pub fn completed_at(&self, revision: RevisionDigest) -> u32 {
        self.share(revision).map_or(0, |share| share.get(Count::Completed))
    }

    /// How many records have a revision other than `revision`, and how many of those are not
    /// destroyed yet.
    pub fn outdated(&self, revision: RevisionDigest) -> (u32, u32) {
        let others = self.counters.shares().iter().filter(|share| share.revision != revision);
        others.fold((0, 0), |(all, left), share| {
            let remaining = share.records.saturating_sub(share.get(Count::Gone));
            (u32::saturating_add(all, share.records), u32::saturating_add(left, remaining))
        })
    }

    /// How many nodes and candidates of `revision` are held because they failed too often or were refused.
    pub fn stuck(&self, revision: RevisionDigest) -> u32 {
        let present = self.share(revision).map_or(0, |share| share.get(Count::Stuck));
        if self.counters.get(Count::StuckSeconds) == 0 {
            return present;
        }
        let seconds = self.records().filter_map(|record| record.side(AttemptSide::Second));
        let stuck = seconds.filter(|one| one.is_stuck() && one.revision == revision).count();
        present.saturating_add(u32::try_from(stuck).unwrap_or(u32::MAX))
    }

    fn share(&self, revision: RevisionDigest) -> Option<&RevisionCounters> {
        self.counters.shares().iter().find(|share| share.revision == revision)
    }
}
