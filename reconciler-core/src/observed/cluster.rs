//! Everything that is observed: the groups, their records, the providers, what is due and what changed.
//!
//! One group stands in [`GroupState`]; what the passing of time does in `clock.rs`.
//! Read-only outside [`fold`](crate::fold), which is the only writer.

use alloc::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    sync::Arc,
    vec::Vec,
};

use triomphe::UniqueArc;

use super::{
    clamp_times::pull_in,
    event::{About, Event, EventKind, Settlement},
    group::GroupState,
    index::{
        group_map::Groups,
        shared::Shared,
        slot_set::{Marks, Slots},
        timer_queue::Calendar,
    },
    node::{due::next_due, record::NodeRecord, redigest::Redigest},
    retries::RetryProviders,
    rollout::Rollout,
};
use crate::{
    desired::Brief,
    hold::Hold,
    id::{GroupId, LogicalNodeId, ProviderName, RevisionDigest},
    redact::Redacted,
    time::Timestamp,
    util::list::emplace,
};

/// One provider as observed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProviderState {
    /// When it was last listed in full.
    pub listed_at: Option<Timestamp>,
    /// Why the last listing was not to be had, if so.
    pub trouble: Option<Redacted>,
    /// True if the last listing showed a part: presence counts, absence does not.
    pub partial: bool,
    /// Nothing is asked of it before this time (rate limit).
    pub paused_until: Option<Timestamp>,
}

impl ProviderState {
    /// True if the last try to list it brought nothing at all.
    pub const fn is_blind(&self) -> bool {
        self.trouble.is_some() && !self.partial
    }
}

/// The observed state of a run. Cloning shares the records.
#[derive(Clone, Debug, Default)]
pub struct ClusterState {
    pub(super) groups: Groups,
    pub(crate) providers: BTreeMap<ProviderName, ProviderState>,
    /// What each provider says that it mounts into a node that is made now.
    pub(crate) mounts: Arc<BTreeMap<ProviderName, Vec<String>>>,
    /// The providers on which crash loops are retried, each with whether it allows unlimited retries.
    pub(super) retry_providers: Arc<RetryProviders>,
    /// When the driver took over the run.
    pub(crate) resumed_at: Timestamp,
    pub(crate) rollouts: BTreeMap<GroupId, Rollout>,
    pub(super) due: Calendar,
    /// The slots that changed.
    pub(super) dirty: Marks,
    dirty_groups: BTreeSet<GroupId>,
    pub(crate) dirty_rollouts: BTreeSet<GroupId>,
    /// The latest time that was seen; shows that the clock went back.
    pub(crate) latest: Timestamp,
    notes: Vec<Event>,
    settled: Vec<Settlement>,
    /// True for a predicted state: nobody will ask what its folds told.
    pub(crate) quiet: bool,
    /// Restored records that were brought to this version's form; they are to be journaled as they are now.
    pub(super) migrated: BTreeSet<LogicalNodeId>,
    /// What the digests of those records are now, by what they were.
    pub(super) renamed: BTreeMap<RevisionDigest, RevisionDigest>,
}

impl ClusterState {
    /// The groups in order of their names.
    pub fn groups(&self) -> impl Iterator<Item = (&GroupId, &Shared<GroupState>)> {
        self.groups.iter()
    }

    /// One group.
    pub fn group(&self, group: &GroupId) -> Option<&Shared<GroupState>> {
        self.groups.get(group)
    }

    /// Every group's name with what its records are in brief, in order.
    pub(crate) fn briefs(&self) -> impl Iterator<Item = (&GroupId, &Option<Brief>)> {
        self.groups.briefs()
    }

    /// One slot's record.
    pub fn record(&self, slot: &LogicalNodeId) -> Option<&Shared<NodeRecord>> {
        self.groups.get(&slot.group)?.record(slot.index)
    }

    /// The records of those of `slots` that have one.
    pub(crate) fn records_of(&self, slots: &Slots) -> impl Iterator<Item = &Shared<NodeRecord>> {
        let known = slots.rows().filter_map(|(group, row)| Some((self.group(group)?, row)));
        known.flat_map(|(group, row)| row.filter_map(|index| group.record(index)))
    }

    /// How many records there are in all.
    pub fn len(&self) -> usize {
        self.groups().map(|(_, g)| g.len()).sum()
    }

    /// True without any record.
    pub fn is_empty(&self) -> bool {
        self.groups().all(|(_, g)| g.is_empty())
    }

    /// What is known of the providers.
    pub const fn providers(&self) -> &BTreeMap<ProviderName, ProviderState> {
        &self.providers
    }

    /// Until when nothing is asked of `provider`, if that lies ahead.
    pub(crate) fn pause_of(&self, provider: &ProviderName, now: Timestamp) -> Option<Timestamp> {
        self.providers.get(provider)?.paused_until.filter(|until| *until > now)
    }

    /// Takes note of what each provider mounts into a node that is made now; it bears on drift alone.
    #[must_use]
    pub fn with_mounts(self, mounts: BTreeMap<ProviderName, Vec<String>>) -> Self {
        Self { mounts: Arc::new(mounts), ..self }
    }

    /// The observed facts alone, to publish: no due index, no change marks. Costs next to nothing.
    #[must_use]
    pub fn snapshot(&self) -> Self {
        Self {
            groups: self.groups.clone(),
            providers: self.providers.clone(),
            mounts: Arc::clone(&self.mounts),
            retry_providers: Arc::clone(&self.retry_providers),
            resumed_at: self.resumed_at,
            rollouts: self.rollouts.clone(),
            due: Calendar::default(),
            dirty: Marks::default(),
            dirty_groups: BTreeSet::new(),
            dirty_rollouts: BTreeSet::new(),
            latest: self.latest,
            notes: Vec::new(),
            settled: Vec::new(),
            quiet: false,
            migrated: BTreeSet::new(),
            renamed: BTreeMap::new(),
        }
    }

    /// Keeps what is worth telling of a fold.
    pub(crate) fn tell(&mut self, about: impl Into<About>, what: EventKind) {
        if !self.quiet {
            emplace(&mut self.notes, || Event { about: about.into(), what });
        }
    }

    /// What is worth telling of the folds since the last call.
    pub fn take_notes(&mut self) -> Vec<Event> {
        turn_over(&mut self.notes)
    }

    /// How steps ended in the folds since the last call.
    pub fn take_settled(&mut self) -> Vec<Settlement> {
        turn_over(&mut self.settled)
    }

    /// The facts with the due index of `slots`, for a projection; a pause of a provider is only a delay there.
    pub(crate) fn predicted(&self, slots: &Slots) -> Self {
        let mut state = Self { quiet: true, ..self.snapshot() };
        for provider in state.providers.values_mut() {
            provider.paused_until = None;
        }
        state.forget_deadlines();
        for record in self.records_of(slots) {
            if let Some(at) = record.due {
                state.due.insert(at, &record.slot);
            }
        }
        state
    }

    /// The earliest time at which some record or update needs a look.
    pub fn next_due(&self) -> Option<Timestamp> {
        let record = self.due.first();
        if self.rollouts.is_empty() {
            record
        } else {
            record.into_iter().chain(self.rollout_due()).min()
        }
    }

    /// True if some record changed since the change marks were last taken.
    pub fn has_dirty(&self) -> bool {
        !self.dirty.is_empty()
    }

    /// The slots whose record changed since the last call.
    pub fn take_dirty(&mut self) -> Slots {
        self.dirty.take()
    }

    /// The restored slots whose record was brought to this version's form, once.
    pub fn take_migrated(&mut self) -> BTreeSet<LogicalNodeId> {
        core::mem::take(&mut self.migrated)
    }

    /// The groups whose hold changed since the last call.
    pub fn take_dirty_groups(&mut self) -> BTreeSet<GroupId> {
        core::mem::take(&mut self.dirty_groups)
    }

    /// The groups whose update began, moved or ended since the last call.
    pub fn take_dirty_rollouts(&mut self) -> BTreeSet<GroupId> {
        core::mem::take(&mut self.dirty_rollouts)
    }

    /// Takes back records and group holds as they were journaled.
    pub fn restore(
        records: impl IntoIterator<Item = NodeRecord>,
        holds: impl IntoIterator<Item = (GroupId, Hold)>,
        now: Timestamp,
    ) -> Self {
        let mut state = Self { latest: now, ..Self::default() };
        let mut redigest = Redigest::default();
        for mut record in records {
            pull_in(&mut record, now);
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
            state.groups.change(&group, |group| group.recall_doubts(now));
        }
        state
    }

    /// Marks a group whose hold changed, so that it is journaled.
    pub(crate) fn mark_hold(&mut self, group: &GroupId) {
        self.dirty_groups.insert(group.clone());
    }

    /// One group, to change it; from now on it is known.
    pub(crate) fn group_mut(&mut self, group: &GroupId) -> Option<&mut GroupState> {
        self.groups.know(group);
        self.groups.get_mut(group)
    }

    /// Puts a new record in place and marks it.
    #[inline]
    pub(crate) fn put(&mut self, record: NodeRecord, now: Timestamp) {
        let mut record = UniqueArc::new(record);
        record.derive(now);
        self.place(record);
    }

    /// Puts a record in place whose derived parts are as they are to be.
    pub(crate) fn place(&mut self, mut record: UniqueArc<NodeRecord>) {
        let (slot, due) = (record.slot.clone(), record.due);
        self.groups.know(&slot.group);
        let old = self.groups.change(&slot.group, |group| {
            let old = group.fleet.get(slot.index);
            let old_due = old.and_then(|old| old.due);
            if let Some(old) = old {
                group.tally.take(old);
            }
            group.tally.add(&mut record);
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

    /// Changes a record in place; `change` says whether it did, and may add to what is told.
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
        let done = self.groups.change(&slot.group, |GroupState { fleet, tally, .. }| {
            fleet.change(slot.index, |record| {
                let (due, before) = (record.due, tally.counted(record));
                let changed =
                    change(record, (&mut self.notes, &mut self.settled), &self.retry_providers);
                tally.change(before, record);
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

    /// Takes a record away for good.
    pub(crate) fn remove(&mut self, slot: &LogicalNodeId) -> bool {
        let taken = self.groups.change(&slot.group, |group| {
            let record = group.fleet.take(slot.index)?;
            group.tally.take(&record);
            Some(record)
        });
        let Some(record) = taken.flatten() else { return false };
        self.due.shift(slot, record.due, None);
        self.mark(slot);
        true
    }

    /// Marks every slot of a group for decision, as when its hold or its shape changed.
    pub fn mark_group(&mut self, group: &GroupId, count: u32) {
        let beyond = self.groups.get(group).into_iter().flat_map(|g| g.records_from(count));
        for index in (0..count).chain(beyond.map(|record| record.slot.index)) {
            self.dirty.mark(group, index);
        }
    }
}

/// Takes what is in `list` and leaves room for as much: one pass of a burst is about as large as the one before.
fn turn_over<T>(list: &mut Vec<T>) -> Vec<T> {
    core::mem::replace(list, Vec::with_capacity(list.len()))
}
