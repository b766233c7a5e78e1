//! `levelhead logs`.

pub(crate) mod agent;
pub(crate) mod command;
pub(crate) mod files;
pub(crate) mod print;
pub(crate) mod provider;
