//! Renews what a running driver has inherited: its `PATH`, the variables that the file uses, the
//! file's location and the settings that it reads only when it starts.
//!
//! `up` sends its own over a socket, so that no secret is written to disk. If they differ, the driver
//! shuts down and executes itself again. It keeps its process ID, its terminal and its unit, and
//! adopts the nodes like any new driver.

pub mod client;
pub mod lock;
pub mod restart;
pub mod server;
mod variables;
mod wire;

pub(crate) use variables::inherited_secrets;
pub use wire::Differences;
