//! Internal: services, with the proxy process that carries the traffic of each.
//!
//! The proxy makes no decisions: the driver sends it a table of nodes through a control socket, and it
//! keeps using the last table while no driver runs. `service` starts and controls it.
//!
//! - `server` answers the control socket, and `listeners` accepts connections.
//! - `pool` picks a node for a connection, and `session` relays it through two `pipe`s.
//! - `http` finds the gaps between HTTP/1 requests, in which a connection can change nodes.
//! - `silence` decides when a connection is given up, and `trouble` tells `status` of problems.
//! - `dns` is what the process does instead if it is the run's DNS server.
//!
//! May depend on: `executor-kit`, `executor-os`, `executor-plugin`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod dns;
mod entry;
mod http;
mod listeners;
mod log;
mod pipe;
mod pool;
mod protocol;
pub mod relay;
mod server;
pub mod service;
mod session;
mod silence;
mod spawn;
mod trouble;

pub use trouble::Trouble;
