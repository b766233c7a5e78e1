//! The groups of a run in shared blocks: a snapshot is a handful of reference counts, a change copies one block
//! of them, however many groups there are.

use alloc::{sync::Arc, vec::Vec};

use super::shared::{Shared, own};
use crate::{desired::Brief, id::GroupId, observed::group::GroupState};

/// Groups of a block.
const WIDTH: usize = 32;

/// Some groups in the order of their names.
#[derive(Clone, Debug, Default)]
struct Block {
    states: Vec<Shared<GroupState>>,
    /// What the records of each are in brief; nothing where that is not known, and then they are read.
    briefs: Vec<Option<Brief>>,
}

impl Block {
    fn push(&mut self, state: Shared<GroupState>) {
        self.briefs.push(state.brief());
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

/// Every group by its name, in the order of names.
#[derive(Clone, Debug, Default)]
pub(crate) struct Groups {
    /// The names in order; changes only when a group comes to be known.
    names: Arc<Vec<GroupId>>,
    /// The states at the places of their names.
    blocks: Vec<Shared<Block>>,
    /// The place of the group that was changed last: slots come group by group, so the next one asked for is
    /// mostly this one.
    latest: usize,
}

impl Groups {
    /// The groups in order of their names.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&GroupId, &Shared<GroupState>)> {
        self.names.iter().zip(self.blocks.iter().flat_map(|block| block.states.iter()))
    }

    /// Every group's name with what its records are in brief, in order.
    pub(crate) fn briefs(&self) -> impl Iterator<Item = (&GroupId, &Option<Brief>)> {
        self.names.iter().zip(self.blocks.iter().flat_map(|block| block.briefs.iter()))
    }

    /// One group.
    pub(crate) fn get(&self, group: &GroupId) -> Option<&Shared<GroupState>> {
        let place = self.place(group).ok()?;
        self.blocks.get(place / WIDTH)?.states.get(place % WIDTH)
    }

    /// One group, to change what stands beside its records.
    pub(crate) fn get_mut(&mut self, group: &GroupId) -> Option<&mut GroupState> {
        let (state, brief) = self.place_mut(group)?;
        // Whoever changes a record all the same only makes a pass read it.
        *brief = None;
        Some(state)
    }

    /// Changes the records of one group.
    pub(crate) fn change<T>(
        &mut self,
        group: &GroupId,
        change: impl FnOnce(&mut GroupState) -> T,
    ) -> Option<T> {
        let (state, brief) = self.place_mut(group)?;
        let done = change(state);
        *brief = state.brief();
        Some(done)
    }

    #[inline]
    fn place_mut(&mut self, group: &GroupId) -> Option<(&mut GroupState, &mut Option<Brief>)> {
        let place = self.place(group).ok()?;
        self.latest = place;
        let block = own(self.blocks.get_mut(place / WIDTH)?)?;
        let state = block.states.get_mut(place % WIDTH).and_then(own)?;
        Some((state, block.briefs.get_mut(place % WIDTH)?))
    }

    /// The place of a group, or the one that it would have.
    #[inline]
    fn place(&self, group: &GroupId) -> Result<usize, usize> {
        if self.names.get(self.latest).is_some_and(|name| name == group) {
            return Ok(self.latest);
        }
        self.search(group)
    }

    #[cold]
    fn search(&self, group: &GroupId) -> Result<usize, usize> {
        self.names.binary_search(group)
    }

    /// Makes a group known, if it is not.
    pub(crate) fn know(&mut self, group: &GroupId) {
        let Err(place) = self.place(group) else { return };
        if place == self.names.len() {
            if place.is_multiple_of(WIDTH) {
                self.blocks.push(Shared::default());
            }
            if let Some(last) = self.blocks.last_mut() {
                Shared::make_mut(last).push(Shared::default());
            }
        } else {
            let mut all: Vec<_> = self.iter().map(|(_, state)| Shared::clone(state)).collect();
            all.insert(place, Shared::default());
            let block =
                |states: &[Shared<GroupState>]| Shared::new(states.iter().cloned().collect());
            self.blocks = all.chunks(WIDTH).map(block).collect();
        }
        Arc::make_mut(&mut self.names).insert(place, group.clone());
    }
}
