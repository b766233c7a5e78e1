//! The `[volume.NAME]` tables and `boot.volumes`.
//!
//! `mounts` reads how each group uses volumes, `table` reads the volumes, and `users` checks that
//! the two fit together.

pub(crate) mod backup;
mod mounts;
mod site;
mod table;
mod users;

pub(super) use table::read;
