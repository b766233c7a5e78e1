//! The moments at which slots fall due, the earliest first. When a record is due is decided in `due.rs`.

use alloc::collections::{BTreeMap, btree_map::Entry};

use crate::{
    id::{GroupId, LogicalNodeId},
    time::Timestamp,
};

/// Slots by the moment at which they fall due.
///
/// Of a group many fall due at once: under their moment and name, 64 indices in a row are the bits of one word.
#[derive(Clone, Debug, Default)]
pub(super) struct Calendar(BTreeMap<Row, u64>);

/// A moment, a group, and the first of 64 indices.
type Row = (Timestamp, GroupId, u32);

/// Where a slot that falls due stands: its row and its bit.
fn place(at: Timestamp, slot: &LogicalNodeId) -> (Row, u64) {
    let bit = slot.index % u64::BITS;
    ((at, slot.group.clone(), slot.index.saturating_sub(bit)), 1 << bit)
}

impl Calendar {
    /// The earliest moment.
    pub(super) fn first(&self) -> Option<Timestamp> {
        self.0.first_key_value().map(|((at, ..), _)| *at)
    }

    /// Notes that a slot falls due.
    pub(super) fn insert(&mut self, at: Timestamp, slot: &LogicalNodeId) {
        let (row, bit) = place(at, slot);
        *self.0.entry(row).or_default() |= bit;
    }

    /// Takes a slot out again.
    pub(super) fn remove(&mut self, at: Timestamp, slot: &LogicalNodeId) {
        let (row, bit) = place(at, slot);
        let Entry::Occupied(mut bits) = self.0.entry(row) else { return };
        *bits.get_mut() &= !bit;
        if *bits.get() == 0 {
            bits.remove();
        }
    }

    /// Takes out some of the earliest slots, if they are due at `now`.
    pub(super) fn pop_due(
        &mut self,
        now: Timestamp,
    ) -> Option<impl Iterator<Item = LogicalNodeId> + use<>> {
        let row = self.0.first_entry().filter(|row| row.key().0 <= now)?;
        let ((_, group, first), bits) = row.remove_entry();
        let due = (0..u64::BITS).filter(move |bit| (bits >> bit) & 1 == 1);
        Some(due.map(move |bit| LogicalNodeId::new(group.clone(), first.saturating_add(bit))))
    }
}
