//! What a state has in common with its snapshots until one of them changes it.

/// A part of the observed state that is copied on write.
///
/// There are no weak references to it, so that a plain read tells whether it is shared. A fold asks that at five
/// levels, and the standard `Arc` takes a locked instruction for each (ADR 0032).
pub type Shared<T> = triomphe::Arc<T>;

/// `part`, to change it; a copy takes its place if a snapshot has it too.
#[inline]
pub(crate) fn own<T: Clone>(part: &mut Shared<T>) -> Option<&mut T> {
    if !part.is_unique() {
        copy(part);
    }
    Shared::get_mut(part)
}

/// Apart from [`own`], whose callers would otherwise each hold the code and the stack for a copy.
#[cold]
fn copy<T: Clone>(part: &mut Shared<T>) {
    *part = Shared::new(T::clone(part));
}
