//! The saga rules: how the result of one effect affects its whole operation, and how an operation
//! is rolled back.
//!
//! - [`decide()`] is the decision table for a step, and [`of_wave`] combines several steps.
//! - [`Compensation`] is the rollback target, and [`audit`] checks the journaled inverse steps.
//! - [`Touched`] decides whether a confirmed plan opens an operation.
//! - [`Retry`] and [`Remedy`] describe the response to a failure.
//!
//! A rollback itself is ordinary reconciliation towards the restored shape.

mod compensation;
mod decide;
mod handover;
mod marks;
mod needs_operation;

pub use compensation::{BrokenRecord, Compensation, WrittenStep, audit};
pub use decide::{Answer, Decision, EffectEvidence, HoldMark, decide, of_wave};
pub use handover::{ManualRecoveryReason, doubtful, manual_recovery_reason};
#[doc(hidden)]
pub use marks::hold_of;
pub use marks::{failed_inverse, hold_mark};
pub use needs_operation::{Cover, Touched};

#[doc(hidden)]
pub use crate::compat::saga::*;
pub use crate::effect::retry_policy::{Remedy, Retry, is_retry_safe};
