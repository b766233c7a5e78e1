//! A copy-on-write map of groups, stored in shared blocks.
//!
//! A snapshot costs a few reference counts, and a change copies one block.

use alloc::{sync::Arc, vec::Vec};

use super::shared::{Shared, own};
use crate::{desired::GroupSummary, id::GroupId, observed::group::GroupState};

/// The number of groups per block.
const WIDTH: usize = 32;

/// Consecutive groups in name order.
#[derive(Clone, Debug, Default)]
struct Block {
    states: Vec<Shared<GroupState>>,
    /// The summary of each group, or `None` if a pass must read its records.
    summaries: Vec<Option<GroupSummary>>,
}

impl Block {
    fn push(&mut self, state: Shared<GroupState>) {
        self.summaries.push(state.summary());
        self.states.push(state);
    }
}

impl FromIterator<Shared<GroupState>> for Block {
    fn from_iter<T: IntoIterator<Item = Shared<GroupState>>>(states: T) -> Self {
        let mut block = Self::default();
        states.into_iter().for_each(|state| block.push(state));
        block
    }
}

/// All groups, in name order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Groups {
    /// The sorted names. They change only when a group is added or removed.
    names: Arc<Vec<GroupId>>,
    /// The states, at the positions of their names.
    blocks: Vec<Shared<Block>>,
    /// The position of the group that was changed last. Slots come group by group, so this usually
    /// saves a search.
    latest: usize,
}

impl Groups {
    /// The groups in order of their names.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&GroupId, &Shared<GroupState>)> {
        self.names.iter().zip(self.blocks.iter().flat_map(|block| block.states.iter()))
    }

    /// The name and summary of every group, in name order.
    pub(crate) fn summaries(&self) -> impl Iterator<Item = (&GroupId, &Option<GroupSummary>)> {
        self.names.iter().zip(self.blocks.iter().flat_map(|block| block.summaries.iter()))
    }

    #[inline]
    pub(crate) fn get(&self, group: &GroupId) -> Option<&Shared<GroupState>> {
        let position = self.position(group).ok()?;
        self.blocks.get(position / WIDTH)?.states.get(position % WIDTH)
    }

    /// Mutable access to a group, for fields other than its records.
    pub(crate) fn get_mut(&mut self, group: &GroupId) -> Option<&mut GroupState> {
        let (state, summary) = self.entry_mut(group)?;
        // Dropping the summary is always safe: it only makes a pass read the records.
        *summary = None;
        Some(state)
    }

    /// Changes the records of one group and updates its summary.
    pub(crate) fn change<T>(
        &mut self,
        group: &GroupId,
        change: impl FnOnce(&mut GroupState) -> T,
    ) -> Option<T> {
        let (state, summary) = self.entry_mut(group)?;
        let done = change(state);
        *summary = state.summary();
        Some(done)
    }

    #[inline]
    fn entry_mut(
        &mut self,
        group: &GroupId,
    ) -> Option<(&mut GroupState, &mut Option<GroupSummary>)> {
        let position = self.position(group).ok()?;
        self.latest = position;
        let block = own(self.blocks.get_mut(position / WIDTH)?)?;
        let state = block.states.get_mut(position % WIDTH).and_then(own)?;
        Some((state, block.summaries.get_mut(position % WIDTH)?))
    }

    /// The position of a group, or where it would be inserted.
    #[inline]
    fn position(&self, group: &GroupId) -> Result<usize, usize> {
        if self.names.get(self.latest).is_some_and(|name| name == group) {
            return Ok(self.latest);
        }
        self.search(group)
    }

    #[cold]
    fn search(&self, group: &GroupId) -> Result<usize, usize> {
        self.names.binary_search(group)
    }

    /// Adds an empty group unless it exists.
    pub(crate) fn ensure(&mut self, group: &GroupId) {
        let Err(position) = self.position(group) else { return };
        if position == self.names.len() {
            if position.is_multiple_of(WIDTH) {
                self.blocks.push(Shared::default());
            }
            if let Some(last) = self.blocks.last_mut() {
                Shared::make_mut(last).push(Shared::default());
            }
        } else {
            let mut all: Vec<_> = self.iter().map(|(_, state)| Shared::clone(state)).collect();
            all.insert(position, Shared::default());
            self.blocks = blocks_of(&all);
        }
        Arc::make_mut(&mut self.names).insert(position, group.clone());
    }

    /// Removes the groups for which `keep` returns false.
    pub(crate) fn retain(&mut self, keep: impl Fn(&GroupId, &GroupState) -> bool) {
        if self.iter().all(|(name, state)| keep(name, state)) {
            return;
        }

        let kept = self.iter().filter(|(name, state)| keep(name, state));
        let (names, states): (Vec<_>, Vec<_>) =
            kept.map(|(name, state)| (name.clone(), Shared::clone(state))).unzip();
        *self = Self { names: Arc::new(names), blocks: blocks_of(&states), latest: 0 };
    }
}

fn blocks_of(states: &[Shared<GroupState>]) -> Vec<Shared<Block>> {
    states.chunks(WIDTH).map(|chunk| Shared::new(chunk.iter().cloned().collect())).collect()
}
