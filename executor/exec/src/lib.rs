//! Internal: the `exec` provider, which calls a user's program with JSON for each request.
//!
//! May depend on: `executor-agent-api`, `executor-kit`, `executor-output`, `executor-plugin`,
//! `executor-remote`, `executor-secret`, `executor-util`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod agent;
mod backend;
mod call;
mod factory;
mod fence;
mod fields;
mod logs;
mod options;
mod pipe;
mod plugin;
mod power;
mod program;
mod request;
mod response;
mod visibility_window;

pub use factory::ExecFactory;
