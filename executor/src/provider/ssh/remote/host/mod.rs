//! The process that serves one driver's calls on a host.

mod bundles;
mod directory;
mod effects;
mod providers;
mod queries;
mod server;
mod streams;
mod volumes;

pub(crate) use providers::containers;
pub use server::serve;
