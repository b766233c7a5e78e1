//! A priority queue of slot timers, earliest first.

use alloc::{collections::BTreeMap, vec::Vec};

use super::slot_set::{indices, row_of};
use crate::{
    id::{GroupId, LogicalNodeId},
    time::Timestamp,
};

/// Slots by the time at which they are due.
///
/// Many slots of a group are due at once, so 64 consecutive indices share one bitmap.
#[derive(Clone, Debug, Default)]
pub(crate) struct TimerQueue {
    rows: BTreeMap<Row, u64>,
    /// A cache of the rows written last, which may be empty and are not in `rows`. Neighbouring
    /// slots move from one time to the next together.
    open: Vec<(Row, u64)>,
}

/// A time, a group, and the first of 64 indices.
type Row = (Timestamp, GroupId, u32);

/// The size of the cache: one row each for before, during and after an effect, and a spare.
const OPEN_MAX: usize = 4;

impl TimerQueue {
    /// The earliest time.
    pub(crate) fn first(&self) -> Option<Timestamp> {
        let open = self.open.iter().filter(|(_, bits)| *bits != 0).map(|(row, _)| row);
        open.chain(self.rows.keys().next()).map(|(at, ..)| *at).min()
    }

    pub(crate) fn insert(&mut self, at: Timestamp, slot: &LogicalNodeId) {
        self.write(at, slot, |bits, bit| bits | bit);
    }

    /// Moves a slot's timer from `old` to `next`.
    #[inline]
    pub(crate) fn shift(
        &mut self,
        slot: &LogicalNodeId,
        old: Option<Timestamp>,
        next: Option<Timestamp>,
    ) {
        if old == next {
            return;
        }
        if let Some(at) = old {
            self.remove(at, slot);
        }
        if let Some(at) = next {
            self.insert(at, slot);
        }
    }

    fn remove(&mut self, at: Timestamp, slot: &LogicalNodeId) {
        self.write(at, slot, |bits, bit| bits & !bit);
    }

    fn write(&mut self, at: Timestamp, slot: &LogicalNodeId, change: impl FnOnce(u64, u64) -> u64) {
        let (first, bit) = row_of(slot.index);
        let matches_row = |row: &Row| (row.0, row.2, &row.1) == (at, first, &slot.group);
        if let Some((_, bits)) = self.open.iter_mut().rfind(|(row, _)| matches_row(row)) {
            *bits = change(*bits, bit);
            return;
        }
        self.open((at, slot.group.clone(), first), |bits| change(bits, bit));
    }

    #[cold]
    fn open(&mut self, row: Row, change: impl FnOnce(u64) -> u64) {
        if self.open.len() == OPEN_MAX {
            self.close();
        }
        let bits = change(self.rows.remove(&row).unwrap_or(0));
        self.open.push((row, bits));
    }

    fn close(&mut self) {
        self.rows.extend(self.open.drain(..).filter(|(_, bits)| *bits != 0));
    }

    /// Removes the earliest row of slots, if it is due at `now`.
    pub(crate) fn pop_due(
        &mut self,
        now: Timestamp,
    ) -> Option<(GroupId, impl Iterator<Item = u32> + use<>)> {
        self.close();
        let row = self.rows.first_entry().filter(|row| row.key().0 <= now)?;
        let ((_, group, first), bits) = row.remove_entry();
        Some((group, indices(first, bits)))
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;

    use super::*;

    #[test]
    fn it_behaves_as_a_sorted_set_whichever_rows_are_cached() {
        let (mut queue, mut plain) = (TimerQueue::default(), BTreeSet::new());
        for n in 0..3_000_u32 {
            let group = if n % 31 < 9 { "db" } else { "web" };
            let slot = LogicalNodeId::new(group.parse().unwrap(), n % 200);
            let at = Timestamp::from_millis((n / 7 % 3).into());
            if n % 11 < 4 {
                queue.remove(at, &slot);
                plain.remove(&(at, slot));
            } else {
                queue.insert(at, &slot);
                plain.insert((at, slot));
            }
            assert_eq!(queue.first(), plain.first().map(|(at, _)| *at));
            assert!(queue.open.len() <= OPEN_MAX);
        }
        let due = core::iter::from_fn(|| queue.pop_due(Timestamp::MAX));
        let due =
            due.flat_map(|(group, row)| row.map(move |at| LogicalNodeId::new(group.clone(), at)));
        assert!(due.eq(plain.into_iter().map(|(_, slot)| slot)));
    }
}
