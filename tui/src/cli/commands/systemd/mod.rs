//! `levelhead systemd`: runs a driver as a systemd service, and upgrades it.

mod args;
mod files;
mod install;
mod manager;
mod service;
mod status;
mod switch;
mod unit;

pub(crate) use args::SystemdVerb;
