//! One module per provider.

#[cfg(feature = "docker")]
pub mod docker;
pub mod exec;
pub(crate) mod last_lines;
mod ledger;
pub(crate) mod lock;
pub mod process;
pub(crate) mod program;
pub(crate) mod template;
