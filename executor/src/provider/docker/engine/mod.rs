//! The connection to a Docker Engine.

mod client;
mod decode;
mod transport;
mod version;

pub(super) use client::Engine;
