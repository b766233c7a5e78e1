//! The file format of snapshots and backups.
//!
//! An archive is a tar file. Its first entry is `levelhead.json`, a manifest of fixed length with the
//! digest of everything after it. The files follow in `data/`, or for a per-slot volume in
//! `slots/SLOT/`. Content is streamed as a sequence of `item`s, whatever the provider.

pub(crate) mod comparison;
mod digest;
pub mod item;
pub(super) mod manifest;
pub(super) mod read;
pub mod sparse;
pub mod tar_stream;
pub(super) mod write;
