//! Internal: the driver's side of running nodes on another machine over SSH.
//!
//! The driver starts `levelhead serve-host` there, and calls it on its standard input and output.
//! Nodes are children of the host's shim or engine, so they outlive the connection.
//!
//! - `link`: the connection to one host.
//! - `wire`: frames, the calls that share one channel, their arguments, and transfers of code.
//! - `client`: the provider that makes those calls.
//! - `tunnel`: carries the traffic of nodes to and from the driver's machine.
//! - `rented`: the SSH bootstrap for providers that only rent machines.
//!
//! May depend on: `executor-agent-api`, `executor-kit`, `executor-os`, `executor-output`,
//! `executor-plugin`, `executor-secret`, `executor-source`, `executor-util`, `executor-volume`,
//! `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod client;
pub mod link;
pub mod rented;
pub mod tunnel;
pub mod wire;

pub use client::{RemoteOptions, RemoteProvider, RestoreSource, journal_id, leaf};
pub use wire::calls::{VolumeCall, host_of};
