//! Performs Levelhead's side effects: creating nodes, running workloads and inspecting them.
//!
//! `reconciler-core` decides what should happen, and the driver writes each decision to the journal
//! as an *intent*. This crate takes over from there. The [`Dispatcher`](dispatch::Dispatcher) calls
//! the right provider for each durable intent, within a deadline and a rate limit, and sends the
//! result back as a [`Report`](dispatch::Report). Nothing here makes decisions.
//!
//! - [`plugin`]: the traits that a provider implements. Start here to add one.
//! - [`provider`]: the built-in providers.
//! - [`conformance`]: the test suite that every provider must pass.
//! - [`dispatch`]: queues, limits and runs provider calls and health probes.
//! - [`service`]: runs a proxy for each service, and drains nodes before they are stopped.
//! - [`agent`]: the program that runs a workload on a node and reports to the driver.
//! - [`secret`]: reads secrets and redacts their values from all text.
//! - [`supply`]: checks the signatures and attestations of images.
//! - [`volume`]: declared volumes, with their snapshots and backups.
//! - [`logs`]: merges the output of many nodes into lines that are safe to show.
//! - [`output`]: reads the log files of local workloads.
//!
//! The features `docker`, `kubernetes` and `vast` enable the providers of those names.

pub mod agent;
mod agent_api;
#[doc(hidden)]
pub mod boot_files;
mod compat;
pub mod conformance;
mod descendants;
pub mod dispatch;
#[doc(hidden)]
pub mod host_port;
pub mod logs;
#[doc(hidden)]
pub mod mirror;
pub mod offer;
pub mod output;
mod pause;
#[doc(hidden)]
pub mod placeholder;
pub mod plugin;
mod probe;
mod program;
pub mod provider;
mod proxy;
mod registry;
#[doc(hidden)]
pub mod relay;
pub mod secret;
pub mod service;
pub mod supply;
#[doc(hidden)]
pub mod token_bucket;
#[doc(hidden)]
pub mod variables;
pub mod volume;

#[doc(hidden)]
pub use crate::{compat::root::*, provider::ssh::remote::serve as serve_host};
