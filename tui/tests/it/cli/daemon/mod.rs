//! The driver process and its control API.

mod background;
mod boot;
pub(crate) mod clients;
pub(crate) mod concurrent_commands;
pub(crate) mod curl;
mod discovery;
pub(crate) mod headless;
pub(crate) mod race;
mod renewal;
pub(crate) mod service_manager;
mod status_requests;
mod systemd;
