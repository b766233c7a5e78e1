//! The fixed list of checkpoints, which record how far a step or an operation has come.
//!
//! Each checkpoint has a [class](CheckpointClass), which says what it means, and a
//! [lane](RecoveryLane), which says how recovery continues from it. The `checkpoint` crate stores
//! checkpoints, and a new driver resumes each operation by their lanes.

mod class;
mod mark;
mod operation;
mod text;

pub use class::{CheckpointClass, CheckpointRow, RecoveryLane};
pub use mark::{Direction, StepCheckpoint, StepMark};
pub use operation::{FinalizerMark, OperationCheckpoint, OperationMarks, derive_operation};
pub use text::{CHECKPOINT_LEN_MAX, CheckpointError};
