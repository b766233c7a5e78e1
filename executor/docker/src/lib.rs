//! Internal: the `docker` provider, which runs nodes as containers on a Docker Engine.
//!
//! - `lease`: a lease is a container whose labels carry its identity and fence.
//! - `bootstrap`: starts and stops it. Verify commands and hooks run in helper containers.
//! - `engine`: follows the containers through the engine's events.
//! - `config`: the provider's options.
//! - `images` and `logs`: image locks and container output.
//! - `network`: declared networks.
//! - `warnings`: conditions that the user should see.
//!
//! The client of the engine is in `executor-docker-engine`, and volumes are in `executor-docker-storage`.
//!
//! May depend on: `executor-agent-api`, `executor-docker-engine`, `executor-docker-storage`,
//! `executor-kit`, `executor-logs`, `executor-os`, `executor-output`, `executor-plugin`,
//! `executor-secret`, `executor-util`, `executor-volume`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod backend;
mod bootstrap;
mod config;
mod context;
mod engine;
mod factory;
mod images;
mod lease;
mod logs;
mod network;
mod plugin;
mod usage;
mod warnings;

pub use factory::DockerFactory;
