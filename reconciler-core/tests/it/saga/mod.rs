//! Operation checkpoints, failure handling and rollback.

mod checkpoints;
mod decisions;
mod manual_recovery;
