//! Driver crashes, shutdowns and the recovery of interrupted operations.

mod crashes;
mod handoff;
mod intents;
mod lanes;
mod operations;
mod shutdown;
