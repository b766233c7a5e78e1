//! Process trees, stop settings, and what the shim keeps while no driver runs.

mod leaks;
mod ports;
mod settings;
mod shim;
mod support;
mod terminal;
