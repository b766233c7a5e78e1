//! Internal: the agent, which supervises a workload on its node for the driver.
//!
//! [`run()`] is the agent's main loop, configured by [`Settings`] from the environment.
//! `reconciler-core` decides whether an agent may join, and the listener is in `driver-api`.
//!
//! May depend on: `executor-agent-api`, `executor-kit`, `executor-os`, `executor-secret`,
//! `executor-util`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod children;
mod connection;
mod options;
mod output;
mod run;
mod settings;
mod workload;

pub use executor_agent_api::{join_token::Grants, protocol};
pub use run::{AgentError, Ended, run};
pub use settings::{Settings, SettingsError};
pub use workload::exec_as_agent_child;
