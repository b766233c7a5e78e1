//! How a front end reaches a driver: in process, over the API, or from the journal alone.

pub(crate) mod change;
pub(crate) mod connection;
mod exec;
pub(crate) mod inspected;
pub(crate) mod logs;
pub(crate) mod offline;
mod offline_backends;
pub(crate) mod offline_inspect;
mod offline_logs;
pub(crate) mod offline_operations;
pub(crate) mod offline_reads;
pub(crate) mod offline_source;
mod offline_supply;
mod reads;
mod released_change;
pub(crate) mod watcher;
