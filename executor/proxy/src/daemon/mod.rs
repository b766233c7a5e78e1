//! The shell of a proxy and of a gateway: a detached process with a directory and a control socket.
//!
//! - `entry` starts this executable again, and turns the new process into the daemon.
//! - `server` gives it its threads, and accepts requests.
//! - `client` sends them. A connection carries one line of JSON, and the reply until it is closed.
//!
//! A daemon outlives upgrades, so the socket's name and this framing must never change.

pub mod client;
mod entry;
pub mod server;

pub use entry::{Daemon, Spawned, run_from_main};
pub use server::SOCKET;
