//! Internal: the `docker` provider, which runs nodes as containers on a Docker Engine.
//!
//! - `lease`: a lease is a container whose labels carry its identity and fence.
//! - `bootstrap`: starts and stops it. Verify commands and hooks run in helper containers.
//! - `engine`: the client and the event stream of the engine that `host` selects.
//! - `config`: the provider's options.
//! - `images`, `data` and `logs`: image locks, slot volumes and container output.
//! - `volume` and `network`: declared volumes and networks.
//! - `warnings`: conditions that the user should see.
//! - `written`: the files that containers write outside their mounts.
//!
//! May depend on: `executor-agent-api`, `executor-kit`, `executor-logs`, `executor-os`,
//! `executor-output`, `executor-plugin`, `executor-secret`, `executor-util`, `executor-volume`,
//! `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod backend;
mod bootstrap;
mod config;
mod context;
mod data;
mod engine;
mod error;
mod factory;
mod host;
mod images;
mod lease;
mod logs;
mod network;
mod plugin;
mod storage;
mod usage;
mod volume;
mod warnings;
mod written;

pub use factory::DockerFactory;
