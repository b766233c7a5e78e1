//! Internal: services, with the proxy process that carries the traffic of each.
//!
//! The proxy makes no decisions: the driver sends it a table of nodes through a control socket, and it
//! keeps using the last table while no driver runs. `service` starts and controls it.
//!
//! - `daemon` is the shell of the process, which a gateway has too.
//! - `server` answers the control socket, and `listeners` accepts connections.
//! - `pool` picks a node for a connection, and `session` relays it through two `pipe`s.
//! - `http` finds the gaps between HTTP/1 requests, in which a connection can change nodes.
//! - `silence` decides when a connection is given up, and `trouble` tells `status` of problems.
//! - `upstream` is the connection to a node, and `relay` the way from an SSH host to a service.
//! - `dns` is what the process does instead if it is the run's DNS server.
//!
//! May depend on: `executor-kit`, `executor-os`, `executor-plugin`, `executor-util`,
//! `executor-volume`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod daemon;
mod descriptors;
mod dns;
mod entry;
pub mod gateway_status;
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
mod upstream;

pub use entry::PROXY;
pub use trouble::Trouble;

/// The parts of a proxy that a gateway uses too.
pub mod parts {
    pub use crate::{
        descriptors::{receive_socket, send_socket},
        http::Framing,
        listeners::{ACCEPT_PAUSE, bind, keep_alive},
        log::log,
        pool::{Hold, Node, Pool},
        protocol::{DrainLimits, Route, Table},
        session::{reset_on_close, run as run_session},
        upstream::{Stream, Upstream, Way},
    };
}
