//! The built-in providers.

pub(crate) mod common;
#[cfg(feature = "docker")]
pub mod docker;
pub mod exec;
#[cfg(feature = "kubernetes")]
pub mod kubernetes;
pub mod process;
pub mod ssh;
#[cfg(feature = "vast")]
pub mod vast;
