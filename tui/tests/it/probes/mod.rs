//! Probes against real servers.

mod network;
