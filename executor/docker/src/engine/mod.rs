//! The connection to a Docker Engine.

pub(crate) mod batched_list;
mod client;
mod decode;
pub(crate) mod events;
pub(crate) mod exit_waiters;
pub(crate) mod list_waiters;
mod requests;
mod transport;
mod version;

pub(super) use client::Engine;
