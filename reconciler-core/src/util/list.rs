//! Appending to the lists that get an entry for every node of a burst.

use alloc::vec::Vec;

/// Appends what `make` gives, once there is room for it.
///
/// `push` has its item before it has the room, so the item is written to the stack field by field and read back in
/// whole words, for which a processor has to wait.
#[inline]
pub(crate) fn emplace<T>(list: &mut Vec<T>, make: impl FnOnce() -> T) {
    list.extend(core::iter::once_with(make));
}
