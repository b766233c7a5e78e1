//! A client of etcd's JSON gateway.

pub(super) mod client;
pub(super) mod metrics;
mod tls;
pub(super) mod wire;
