//! Simulated providers, disk and operators.

pub(crate) mod attachments;
pub(crate) mod authority;
pub(crate) mod config;
pub(crate) mod data_tasks;
mod edits;
pub(crate) mod effect;
pub(crate) mod faults;
pub(crate) mod gateways;
pub(crate) mod hosts;
pub(crate) mod images;
pub(crate) mod machines;
mod observation;
pub(crate) mod operator;
pub(crate) mod provider;
pub(crate) mod recovery;
pub(crate) mod resources;
pub(crate) mod secret;
pub(crate) mod standing_orders;
pub(crate) mod store;
pub(crate) mod training;
pub(crate) mod visitors;
pub(crate) mod volume_moves;
pub(crate) mod work;
