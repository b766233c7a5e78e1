//! How a front end reaches a driver: in process, over the API, or from the journal alone.

pub(crate) mod connection;
mod cost;
mod drivers;
mod exec;
pub(crate) mod history;
mod hosts;
mod images;
pub(crate) mod inspected;
pub(crate) mod logs;
mod maintenance;
pub(crate) mod offline;
mod offline_backends;
pub(crate) mod offline_inspect;
mod offline_logs;
pub(crate) mod offline_operations;
mod orphans;
mod supply;
mod traces;
mod usage;
pub(crate) mod watcher;
