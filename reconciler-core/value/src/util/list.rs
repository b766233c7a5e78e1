//! A faster `Vec::push` for lists that get an entry for every node.

use alloc::vec::Vec;

/// Appends the result of `make`, which is called after the capacity has been reserved.
///
/// `push` builds its item first, so the item is written to the stack field by field and read back
/// in whole words, which stalls the CPU.
#[inline]
#[doc(hidden)]
pub fn emplace<T>(list: &mut Vec<T>, make: impl FnOnce() -> T) {
    list.extend(core::iter::once_with(make));
}
