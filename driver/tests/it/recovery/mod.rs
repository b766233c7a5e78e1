//! Driver crashes, shutdowns and the recovery of interrupted operations.

mod crashes;
mod handoff;
mod operations;
mod shutdown;
