//! The journal's rows in etcd: the log, snapshots, and the copies that follow them.

mod append;
mod blob;
mod documents;
mod follow;
mod open;
pub(super) mod repair;
pub(super) mod replace;
mod restored;
mod snapshot;
