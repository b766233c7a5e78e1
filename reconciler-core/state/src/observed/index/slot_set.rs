//! Sets of slots as bitmaps. Neighbouring slots usually change together, so a burst takes a few
//! words.

use alloc::collections::BTreeMap;
use core::{iter, ops::Bound};

use crate::id::{GroupId, LogicalNodeId};

/// An ordered set of slots, such as the work list of a pass.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Slots {
    /// Bitmaps of 64 consecutive indices, keyed by the first. No row is empty.
    rows: BTreeMap<LogicalNodeId, u64>,
}

/// The first index of the row that contains `index`, and its bit in that row.
pub(crate) const fn row_of(index: u32) -> (u32, u64) {
    (index & !(u64::BITS - 1), 1 << (index % u64::BITS))
}

/// The indices that are set in the row starting at `first`.
pub(crate) fn indices(first: u32, mut bits: u64) -> impl Iterator<Item = u32> {
    iter::from_fn(move || {
        let index = first.saturating_add(bits.trailing_zeros());
        bits &= bits.checked_sub(1)?;
        Some(index)
    })
}

impl Slots {
    /// The number of slots.
    #[inline]
    pub fn len(&self) -> usize {
        self.rows.values().map(|bits| bits.count_ones() as usize).sum()
    }

    /// Whether the set is empty.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Whether the set contains `slot`.
    #[inline]
    pub fn contains(&self, slot: &LogicalNodeId) -> bool {
        let (first, bit) = row_of(slot.index);
        let row = self.rows.get(&LogicalNodeId::new(slot.group.clone(), first));
        row.is_some_and(|bits| bits & bit != 0)
    }

    /// The slots in order.
    pub fn iter(&self) -> impl Iterator<Item = LogicalNodeId> {
        self.rows().flat_map(|(group, row)| row.map(|at| LogicalNodeId::new(group.clone(), at)))
    }

    /// Adds all of `others`, in time proportional to the smaller set.
    pub fn merge(&mut self, mut others: Self) {
        if others.rows.len() > self.rows.len() {
            core::mem::swap(self, &mut others);
        }
        others.rows.into_iter().for_each(|row| self.add(row));
    }

    /// The indices in order, one row at a time.
    #[doc(hidden)]
    pub fn rows(&self) -> impl Iterator<Item = (&GroupId, impl Iterator<Item = u32>)> {
        self.rows.iter().map(|(first, bits)| (&first.group, indices(first.index, *bits)))
    }

    /// The groups that have a slot in the set, in order.
    #[doc(hidden)]
    pub fn groups(&self) -> impl Iterator<Item = &GroupId> {
        let firsts = iter::successors(self.rows.keys().next(), |known| {
            let last = LogicalNodeId::new(known.group.clone(), u32::MAX);
            Some(self.rows.range((Bound::Excluded(last), Bound::Unbounded)).next()?.0)
        });
        firsts.map(|first| &first.group)
    }

    /// The indices of one group in order.
    #[doc(hidden)]
    pub fn of(&self, group: &GroupId) -> impl Iterator<Item = u32> {
        let at = |index| LogicalNodeId::new(group.clone(), index);
        self.rows.range(at(0)..=at(u32::MAX)).flat_map(|(first, bits)| indices(first.index, *bits))
    }

    fn add(&mut self, (first, bits): (LogicalNodeId, u64)) {
        *self.rows.entry(first).or_default() |= bits;
    }
}

impl FromIterator<LogicalNodeId> for Slots {
    fn from_iter<T: IntoIterator<Item = LogicalNodeId>>(slots: T) -> Self {
        let mut marks = Marks::default();
        slots.into_iter().for_each(|slot| marks.mark(&slot.group, slot.index));
        marks.take()
    }
}

impl Extend<LogicalNodeId> for Slots {
    fn extend<T: IntoIterator<Item = LogicalNodeId>>(&mut self, slots: T) {
        self.merge(slots.into_iter().collect());
    }
}

impl<const N: usize> From<[LogicalNodeId; N]> for Slots {
    fn from(slots: [LogicalNodeId; N]) -> Self {
        slots.into_iter().collect()
    }
}

/// Builds a set of slots. The last row is cached, because consecutive marks usually fall into it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Marks {
    earlier: Slots,
    last: Option<(LogicalNodeId, u64)>,
}

impl Marks {
    pub(crate) const fn is_empty(&self) -> bool {
        self.last.is_none()
    }

    #[inline]
    pub(crate) fn mark(&mut self, group: &GroupId, index: u32) {
        let (first, bit) = row_of(index);
        match &mut self.last {
            Some((row, bits)) if row.index == first && row.group == *group => *bits |= bit,
            Some(_) | None => {
                self.switch_row(Some((LogicalNodeId::new(group.clone(), first), bit)));
            }
        }
    }

    /// Takes the marked slots and leaves the set empty.
    pub(crate) fn take(&mut self) -> Slots {
        self.switch_row(None);
        core::mem::take(&mut self.earlier)
    }

    #[cold]
    fn switch_row(&mut self, next: Option<(LogicalNodeId, u64)>) {
        if let Some(row) = core::mem::replace(&mut self.last, next) {
            self.earlier.add(row);
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::{collections::BTreeSet, vec::Vec};

    use proptest::prelude::*;

    use super::*;

    fn slots() -> impl Strategy<Value = Vec<LogicalNodeId>> {
        let slot = ("[a-c]", prop_oneof![0..200_u32, u32::MAX - 70..]);
        let slot = slot.prop_map(|(group, at)| LogicalNodeId::new(group.parse().unwrap(), at));
        prop::collection::vec(slot, 0..40)
    }

    proptest! {
        #[test]
        fn it_is_an_ordered_set(some in slots(), more in slots(), asked in slots()) {
            let plain: BTreeSet<_> = some.iter().chain(&more).cloned().collect();
            let mut set = Slots::from_iter(some);
            set.extend(more);
            prop_assert!(set.iter().eq(plain.iter().cloned()));
            prop_assert_eq!((set.len(), set.is_empty()), (plain.len(), plain.is_empty()));
            let groups: BTreeSet<_> = plain.iter().map(|slot| &slot.group).collect();
            prop_assert!(set.groups().eq(groups));
            for slot in asked.iter().chain(&plain) {
                prop_assert_eq!(set.contains(slot), plain.contains(slot));
                let alike = plain.iter().filter(|other| other.group == slot.group);
                prop_assert!(set.of(&slot.group).eq(alike.map(|other| other.index)));
            }
        }
    }
}
