//! Runs nodes on another machine, through Levelhead's own binary there.
//!
//! The driver starts `levelhead serve-host` over SSH. That process builds an ordinary `process`
//! provider, and a `docker` provider if it is needed, and serves their calls on its standard input
//! and output. Nodes are children of the host's shim or engine, so they outlive the connection.
//!
//! - `wire`: frames, the calls that share one channel, and their arguments.
//! - `host`: the process on the host.
//! - `client`: [`RemoteProvider`], which is the driver's side.

mod client;
mod host;
mod wire;

pub(crate) use client::{RemoteOptions, RemoteProvider};
pub(super) use host::containers;
pub use host::serve;
pub(crate) use wire::calls::{VolumeCall, host_of};
