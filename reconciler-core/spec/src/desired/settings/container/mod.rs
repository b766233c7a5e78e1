//! The settings that only containers have.

mod commands;
pub(crate) mod health;
pub(crate) mod mount;
pub(crate) mod pods;
pub(crate) mod settings;
mod words;
