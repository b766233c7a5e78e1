//! The copy-on-write pointer through which a state shares data with its snapshots.

/// A part of the observed state that is copied on write.
///
/// It has no weak references, so a plain load tells whether it is shared. A fold checks that at
/// five levels, and the standard `Arc` would need a locked instruction for each.
pub type Shared<T> = triomphe::Arc<T>;

/// Mutable access to `part`, which is copied first if a snapshot shares it.
#[inline]
pub(crate) fn own<T: Clone>(part: &mut Shared<T>) -> Option<&mut T> {
    if !part.is_unique() {
        copy(part);
    }
    Shared::get_mut(part)
}

/// Kept out of [`own`], so that its callers do not each inline the code and stack space for a copy.
#[cold]
fn copy<T: Clone>(part: &mut Shared<T>) {
    *part = Shared::new(T::clone(part));
}
