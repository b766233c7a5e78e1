//! End-to-end tests against a real Docker Engine.

pub(crate) mod agent;
mod backups;
pub(crate) mod builds;
mod containers;
pub(crate) mod daemon;
mod dev;
pub(crate) mod drift;
#[path = "../../../../executor/docker/tests/it/engine.rs"]
mod engine;
mod exec;
mod guide;
mod images;
mod import;
mod leftovers;
mod lifecycle;
mod output;
mod preflight;
pub(crate) mod rollout;
mod services;
mod settings;
mod shop;
pub(crate) mod support;
mod takeover;
mod volumes;
