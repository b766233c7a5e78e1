//! Finds the run and reaches its driver.

pub(crate) mod absolute_path;
pub(crate) mod attach;
pub(crate) mod background;
pub(crate) mod config_file;
pub(crate) mod context;
pub(crate) mod driver_gone;
pub(crate) mod known_runs;
pub(crate) mod logging;
pub(crate) mod ping;
pub(crate) mod remote;
pub(crate) mod resources;
pub(crate) mod settings;
mod shared;
pub(crate) mod signals;
pub(crate) mod store;
pub(crate) mod systemd;
