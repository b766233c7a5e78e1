//! The observed state of a run: groups, records, providers, timers and change marks.
//!
//! Callers change it by folding facts into it; see [`fold`](crate::fold).

use crate::{
    desired::{ClusterShape, GroupSummary},
    hold::Hold,
    id::{AttemptId, GroupId, LogicalNodeId, ProviderName, RevisionDigest},
    observed::{
        group::GroupState,
        image_checks::ImageChecks,
        index::{
            group_map::Groups,
            shared::Shared,
            slot_set::{Marks, Slots},
            timer_queue::TimerQueue,
        },
        node::resumption::Resumption,
        resources::ResourceTable,
        rollout::Rollout,
    },
    redact::Redacted,
    run_record::{RunFact, RunRecord},
    time::Timestamp,
    util::list::emplace,
};
use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    sync::Arc,
    vec::Vec,
};
use reconciler_node::record::{
    due::next_due,
    event::{About, Event, EventKind, Settlement},
    node::NodeRecord,
    redigest::Redigest,
    retries::RetryProviders,
};
use triomphe::UniqueArc;

/// The observed state of one provider.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProviderState {
    /// The time of the last complete listing.
    pub listed_at: Option<Timestamp>,
    /// Why the last listing failed or was partial, if it did or was.
    pub trouble: Option<Redacted>,
    /// Whether the last listing was partial, so that absence from it proves nothing.
    pub partial: bool,
    /// The provider is rate limited, and gets no requests before this time.
    pub paused_until: Option<Timestamp>,
}

impl ProviderState {
    /// Whether the last listing failed completely.
    pub const fn is_blind(&self) -> bool {
        self.trouble.is_some() && !self.partial
    }
}

/// The observed state of a run. Cloning shares the records.
#[derive(Clone, Debug, Default)]
pub struct ClusterState {
    pub(super) groups: Groups,
    pub(crate) providers: BTreeMap<ProviderName, ProviderState>,
    /// The attempts whose last inspection failed, and that no listing has shown since.
    pub(crate) failed_inspections: Arc<BTreeMap<(LogicalNodeId, AttemptId), Redacted>>,
    /// The mounts that each provider gives to new nodes.
    pub(crate) mounts: Arc<BTreeMap<ProviderName, Vec<String>>>,
    /// The providers on which crash loops are retried, each with whether it allows unlimited retries.
    pub(super) retry_providers: Arc<RetryProviders>,
    pub(super) prices: Arc<super::Prices>,
    pub(crate) node_options: Arc<super::NodeOptionsTable>,
    /// The times of the restarts that count towards the restart budget, oldest first.
    pub(crate) restarts: Arc<Vec<Timestamp>>,
    pub(crate) outages: Arc<super::Outages>,
    /// The hourly prices and the times for which the ledger has counted a machine that was off.
    pub(crate) refunds: Vec<(GroupId, crate::money::Money, core::ops::Range<Timestamp>)>,
    pub(crate) gauges: Arc<BTreeMap<GroupId, super::load::Gauge>>,
    pub(crate) gpus: Arc<BTreeMap<ProviderName, super::gpus::GpuProvider>>,
    /// The supply checks of the updates and restarts in progress.
    pub(crate) image_checks: Arc<ImageChecks>,
    /// When the driver took over the run.
    pub(crate) resumed_at: Timestamp,
    /// The inspections that the operations of an earlier driver wait for.
    pub(super) resumptions: Arc<BTreeMap<GroupId, Resumption>>,
    /// When the driver began to probe and watch the nodes. It may have waited for a confirmation first.
    pub(crate) watched_since: Timestamp,
    pub(crate) rollouts: BTreeMap<GroupId, Rollout>,
    pub(super) resources: ResourceTable,
    pub(super) gateways: Arc<super::gateways::Gateways>,
    pub(crate) conditions: Arc<super::conditions::Conditions>,
    run_record: Arc<RunRecord>,
    pub(super) due: TimerQueue,
    /// The slots that changed.
    pub(super) dirty: Marks,
    dirty_groups: BTreeSet<GroupId>,
    pub(crate) dirty_rollouts: BTreeSet<GroupId>,
    /// The latest time seen, to detect a clock that went back.
    pub(crate) latest: Timestamp,
    events: Vec<Event>,
    settled: Vec<Settlement>,
    /// Set in the state of a dry run, whose events nobody reads.
    pub(crate) quiet: bool,
    /// Restored records that were upgraded to the current format and must be journaled again.
    pub(super) migrated: BTreeSet<LogicalNodeId>,
    /// Maps the old digests of those records to the new ones.
    pub(super) renamed: BTreeMap<RevisionDigest, RevisionDigest>,
}

impl ClusterState {
    /// The groups in order of their names.
    pub fn groups(&self) -> impl Iterator<Item = (&GroupId, &Shared<GroupState>)> {
        self.groups.iter()
    }

    /// The group with this name.
    #[inline]
    pub fn group(&self, group: &GroupId) -> Option<&Shared<GroupState>> {
        self.groups.get(group)
    }

    /// The name and summary of every group, in name order.
    #[doc(hidden)]
    pub fn summaries(&self) -> impl Iterator<Item = (&GroupId, &Option<GroupSummary>)> {
        self.groups.summaries()
    }

    /// The record of a slot.
    #[inline]
    pub fn record(&self, slot: &LogicalNodeId) -> Option<&Shared<NodeRecord>> {
        self.groups.get(&slot.group)?.record(slot.index)
    }

    /// Every slot with its record, in order.
    pub fn nodes(&self) -> impl Iterator<Item = (&LogicalNodeId, &NodeRecord)> {
        let records = self.groups().flat_map(|(_, group)| group.records());
        records.map(|record| (&record.slot, record.as_ref()))
    }

    /// The records of those of `slots` that have one.
    #[doc(hidden)]
    pub fn records_of(&self, slots: &Slots) -> impl Iterator<Item = &Shared<NodeRecord>> {
        let known = slots.rows().filter_map(|(group, row)| Some((self.group(group)?, row)));
        known.flat_map(|(group, row)| row.filter_map(|index| group.record(index)))
    }

    /// The total number of records.
    #[inline]
    pub fn len(&self) -> usize {
        self.groups().map(|(_, g)| g.len()).sum()
    }

    /// Whether there are no records.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.groups().all(|(_, g)| g.is_empty())
    }

    /// The observed state of each provider.
    pub const fn providers(&self) -> &BTreeMap<ProviderName, ProviderState> {
        &self.providers
    }

    /// When the rate limit of `provider` ends, if that is after `now`.
    #[doc(hidden)]
    #[inline]
    pub fn pause_of(&self, provider: &ProviderName, now: Timestamp) -> Option<Timestamp> {
        self.providers.get(provider)?.paused_until.filter(|until| *until > now)
    }

    /// Sets the mounts that each provider gives to new nodes. They are used only to report drift.
    #[must_use]
    pub fn with_mounts(self, mounts: BTreeMap<ProviderName, Vec<String>>) -> Self {
        Self { mounts: Arc::new(mounts), ..self }
    }

    #[doc(hidden)]
    pub const fn run_record(&self) -> &Arc<RunRecord> {
        &self.run_record
    }

    #[doc(hidden)]
    #[must_use]
    pub fn with_run_record(self, run_record: Arc<RunRecord>) -> Self {
        Self { run_record, ..self }
    }

    #[doc(hidden)]
    pub fn fold_run_record(&mut self, fact: RunFact) {
        Arc::make_mut(&mut self.run_record).fold(fact);
    }

    /// A cheap copy of the observed facts for publishing, without timers or change marks.
    #[must_use]
    pub fn snapshot(&self) -> Self {
        Self {
            groups: self.groups.clone(),
            providers: self.providers.clone(),
            failed_inspections: Arc::clone(&self.failed_inspections),
            mounts: Arc::clone(&self.mounts),
            retry_providers: Arc::clone(&self.retry_providers),
            prices: Arc::clone(&self.prices),
            node_options: Arc::clone(&self.node_options),
            restarts: Arc::clone(&self.restarts),
            outages: Arc::clone(&self.outages),
            refunds: Vec::new(),
            gauges: Arc::clone(&self.gauges),
            gpus: Arc::clone(&self.gpus),
            image_checks: Arc::clone(&self.image_checks),
            resumed_at: self.resumed_at,
            resumptions: Arc::clone(&self.resumptions),
            watched_since: self.watched_since,
            rollouts: self.rollouts.clone(),
            resources: self.resources.snapshot(),
            gateways: Arc::clone(&self.gateways),
            conditions: Arc::clone(&self.conditions),
            run_record: Arc::clone(&self.run_record),
            due: TimerQueue::default(),
            dirty: Marks::default(),
            dirty_groups: BTreeSet::new(),
            dirty_rollouts: BTreeSet::new(),
            latest: self.latest,
            events: Vec::new(),
            settled: Vec::new(),
            quiet: false,
            migrated: BTreeSet::new(),
            renamed: BTreeMap::new(),
        }
    }

    /// Records an event.
    pub(crate) fn emit(&mut self, about: impl Into<About>, what: EventKind) {
        if !self.quiet {
            emplace(&mut self.events, || Event { about: about.into(), what });
        }
    }

    /// Takes the events recorded since the last call.
    pub fn take_notes(&mut self) -> Vec<Event> {
        take_keeping_capacity(&mut self.events)
    }

    /// Takes the results of the steps that ended since the last call.
    pub fn take_settled(&mut self) -> Vec<Settlement> {
        take_keeping_capacity(&mut self.settled)
    }

    /// A copy for a dry run, with timers only for `slots`. Rate limits, update deadlines and
    /// supply checks are dropped.
    #[doc(hidden)]
    #[must_use]
    pub fn predicted(&self, slots: &Slots) -> Self {
        let mut state = Self { quiet: true, image_checks: Arc::default(), ..self.snapshot() };
        state.resumptions = Arc::default();
        for provider in state.providers.values_mut() {
            provider.paused_until = None;
        }
        state.forget_deadlines();
        state.watched_since = Timestamp::ZERO;
        for record in self.records_of(slots) {
            if let Some(at) = record.due {
                state.due.insert(at, &record.slot);
            }
        }
        state
    }

    /// The earliest timer of any record or update.
    pub fn next_due(&self) -> Option<Timestamp> {
        let record = self.due.first();
        if self.rollouts.is_empty() {
            record
        } else {
            record.into_iter().chain(self.rollout_due()).min()
        }
    }

    /// Whether any record changed since the last call of [`Self::take_dirty`].
    pub fn has_dirty(&self) -> bool {
        !self.dirty.is_empty()
    }

    /// Takes the slots whose record changed since the last call.
    pub fn take_dirty(&mut self) -> Slots {
        self.dirty.take()
    }

    /// Takes the slots whose restored record was upgraded to the current format.
    pub fn take_migrated(&mut self) -> BTreeSet<LogicalNodeId> {
        core::mem::take(&mut self.migrated)
    }

    /// Takes the groups whose hold changed since the last call.
    pub fn take_dirty_groups(&mut self) -> BTreeSet<GroupId> {
        core::mem::take(&mut self.dirty_groups)
    }

    /// Takes the groups whose update started, changed or ended since the last call.
    pub fn take_dirty_rollouts(&mut self) -> BTreeSet<GroupId> {
        core::mem::take(&mut self.dirty_rollouts)
    }

    /// Drops the change marks, and what is known of groups and attempts that are gone.
    ///
    /// This keeps the memory bounded for a caller that has no journal and lists no provider.
    #[doc(hidden)]
    pub fn compact(&mut self, desired: &ClusterShape) {
        self.dirty.take();
        self.dirty_groups.clear();
        self.dirty_rollouts.clear();
        self.migrated.clear();

        self.forget_failed_inspections(&BTreeSet::new());
        self.groups.retain(|name, group| !group.is_empty() || desired.group(name).is_some());
    }

    /// Rebuilds the state from journaled records and group holds.
    pub fn restore(
        records: impl IntoIterator<Item = NodeRecord>,
        holds: impl IntoIterator<Item = (GroupId, Hold)>,
        now: Timestamp,
    ) -> Self {
        let mut state = Self { latest: now, ..Self::default() };
        let mut redigest = Redigest::default();
        for mut record in records {
            state.clamp_record(&mut record, now);
            if redigest.upgrade(&mut record) {
                state.migrated.insert(record.slot.clone());
            }
            state.put(record, now);
        }
        state.renamed = redigest.renamed;
        for (group, hold) in holds {
            if let Some(state) = state.group_mut(&group) {
                state.hold = Some(hold);
            }
        }
        for group in state.groups().map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            state.groups.change(&group, |group| group.restore_doubts(now));
        }
        state
    }

    /// Marks a group whose hold changed, so that it is journaled.
    pub(crate) fn mark_hold(&mut self, group: &GroupId) {
        self.dirty_groups.insert(group.clone());
    }

    /// Mutable access to a group, which is created if necessary.
    pub(crate) fn group_mut(&mut self, group: &GroupId) -> Option<&mut GroupState> {
        self.groups.ensure(group);
        self.groups.get_mut(group)
    }

    /// Inserts or replaces a record, and marks its slot as changed.
    #[inline]
    pub(crate) fn put(&mut self, record: NodeRecord, now: Timestamp) {
        let mut record = UniqueArc::new(record);
        record.derive(now);
        self.place(record);
    }

    /// Like `put`, for a record whose derived fields are already up to date.
    pub(crate) fn place(&mut self, mut record: UniqueArc<NodeRecord>) {
        let (slot, due) = (record.slot.clone(), record.due);
        self.groups.ensure(&slot.group);
        let old = self.groups.change(&slot.group, |group| {
            let old = group.fleet.get(slot.index);
            let old_due = old.and_then(|old| old.due);
            if let Some(old) = old {
                group.counters.take(old);
                group.occupancy.take(old);
            }
            group.occupancy.add(&record);
            group.counters.add(&mut record);
            group.fleet.put(slot.index, record.shareable());
            old_due
        });
        self.due.shift(&slot, old.flatten(), due);
        self.mark(&slot);
    }

    #[inline]
    fn mark(&mut self, slot: &LogicalNodeId) {
        self.dirty.mark(&slot.group, slot.index);
    }

    /// Changes a record in place. `change` returns whether it changed anything, and may add events.
    pub(crate) fn change(
        &mut self,
        slot: &LogicalNodeId,
        now: Timestamp,
        change: impl FnOnce(
            &mut NodeRecord,
            (&mut Vec<Event>, &mut Vec<Settlement>),
            &RetryProviders,
        ) -> bool,
    ) -> bool {
        let done =
            self.groups.change(&slot.group, |GroupState { fleet, counters, occupancy, .. }| {
                fleet.change(slot.index, |record| {
                    let (due, before) = (record.due, counters.counted(record));
                    let placed = occupancy.counted(record);
                    let changed = change(
                        record,
                        (&mut self.events, &mut self.settled),
                        &self.retry_providers,
                    );
                    counters.change(before, record);
                    occupancy.change(placed, record);
                    record.settled = record.is_settled();
                    if changed {
                        record.due = next_due(record, now);
                    }
                    (changed, due, record.due)
                })
            });
        let Some((true, due, next)) = done.flatten() else { return false };
        self.due.shift(slot, due, next);
        self.mark(slot);
        true
    }

    /// Removes a record.
    pub(crate) fn remove(&mut self, slot: &LogicalNodeId) -> bool {
        let taken = self.groups.change(&slot.group, |group| {
            let record = group.fleet.take(slot.index)?;
            group.counters.take(&record);
            group.occupancy.take(&record);
            Some(record)
        });
        let Some(record) = taken.flatten() else { return false };
        self.due.shift(slot, record.due, None);
        self.mark(slot);
        true
    }

    /// Marks every slot of a group for the next pass, for example after its hold or spec changed.
    pub fn mark_group(&mut self, group: &GroupId, count: u32) {
        let beyond = self.groups.get(group).into_iter().flat_map(|g| g.records_from(count));
        for index in (0..count).chain(beyond.map(|record| record.slot.index)) {
            self.dirty.mark(group, index);
        }
    }
}

/// Takes the items and leaves the same capacity, since consecutive passes are of similar size.
fn take_keeping_capacity<T>(list: &mut Vec<T>) -> Vec<T> {
    core::mem::replace(list, Vec::with_capacity(list.len()))
}
