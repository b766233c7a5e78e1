//! Probes against real servers.

pub(crate) mod command;
mod network;
