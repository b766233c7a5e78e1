//! End-to-end tests of the command line, using real processes.

pub(crate) mod agent;
pub(crate) mod backend;
mod bundle;
pub(crate) mod commands;
pub(crate) mod daemon;
pub(crate) mod data;
mod deploys;
pub(crate) mod dev;
#[cfg(feature = "docker")]
mod edits;
pub(crate) mod exec;
pub(crate) mod guides;
pub(crate) mod import;
pub(crate) mod inputs;
pub(crate) mod journal;
mod mac;
mod monitoring;
pub(crate) mod moves;
mod operator;
pub(crate) mod output;
pub(crate) mod policy;
pub(crate) mod probes;
pub(crate) mod recovery;
pub(crate) mod releases;
pub(crate) mod restarts;
mod schemas;
pub(crate) mod secrets;
pub(crate) mod services;
pub(crate) mod supervision;
