//! A proof, in the type system, that an intent is on disk.
//!
//! Dispatch consumes a `Durable`, so code that sends an effect without journaling it does not
//! compile. The type is neither `Clone` nor deserialisable, and only the journal's commit
//! constructs it.

use crate::id::{Fence, OperationId, StepId};

/// A value whose intent was synced to disk under an operation, a step and a fence.
#[derive(Debug)]
pub struct Durable<T> {
    value: T,
    operation: OperationId,
    step: StepId,
    fence: Fence,
}

impl<T> Durable<T> {
    /// Asserts that `value` was synced. Only the journal's commit may call this.
    #[doc(hidden)]
    pub const fn seal(value: T, operation: OperationId, step: StepId, fence: Fence) -> Self {
        Self { value, operation, step, fence }
    }

    /// The operation that it belongs to.
    pub const fn operation(&self) -> OperationId {
        self.operation
    }

    /// The step that it belongs to.
    pub const fn step(&self) -> StepId {
        self.step
    }

    /// The fence under which it was written.
    pub const fn fence(&self) -> Fence {
        self.fence
    }

    /// Borrows the value.
    pub const fn get(&self) -> &T {
        &self.value
    }

    /// Consumes the proof and returns the value, in order to perform the effect.
    pub fn redeem(self) -> T {
        self.value
    }
}
