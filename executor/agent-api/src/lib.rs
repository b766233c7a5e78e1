//! Internal: the interface that an agent shares with the rest of Levelhead.
//!
//! It has the wire protocol, join tokens, and the environment variables that configure an agent.
//!
//! Providers need these to launch an agent, without depending on the agent program itself. The
//! public items are exported from `executor::agent`.
//!
//! May depend on: `executor-util`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

pub mod join_token;
pub mod protocol;
pub mod workload_env;
