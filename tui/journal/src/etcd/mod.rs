//! The parts of `levelhead journal` for a run whose journal is in etcd.

pub(super) mod accept;
pub(super) mod access;
mod credentials;
pub(super) mod migrate;
pub(super) mod resync;
pub(super) mod rewrite;
pub(super) mod scratch;
