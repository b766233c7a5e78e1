//! Internal: the gateway, a process on each machine that carries traffic without a driver.
//!
//! All runs of a user on a machine share one. Each driver sends it an [`protocol::Entry`], which it
//! keeps using, also after a restart. It makes no decisions.
//!
//! ```text
//! client ─▶ http ────┐                       ┌─▶ a node on this machine
//!                    ├─▶ a service's pool ───┤
//! node ─▶ relay ─▶ outlet                    └─▶ peer ═ mutual TLS ═▶ inlet ─▶ a node there
//! ```
//!
//! - `client` starts it and sends it requests, and `server` answers them.
//! - `state` holds the entries, and `share` is what one of them becomes.
//! - `listeners` has the ports, and passes them to a newer gateway.
//!
//! May depend on: `executor-kit`, `executor-os`, `executor-plugin`, `executor-proxy`, `executor-util`,
//! `executor-volume`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod client;
mod domain_check;
mod entry;
mod expelled;
mod http;
mod inlet;
mod listeners;
mod node_stream;
mod outlet;
mod peer;
pub mod protocol;
mod released;
mod running;
mod server;
mod share;
mod state;
mod tls;

pub use client::{dial, has_entry, local_root, remove_host, revive, send, send_encoded};
pub use entry::run_if_daemon;
pub use tls::certified_key;
