//! The agent: what runs a workload on its node and speaks for it to the driver.
//!
//! [`protocol`] is what the two say to each other and what a node's environment tells its agent; `grant` is the driver's
//! side of a token, and [`run`] the agent itself. Who is let in is decided by `reconciler-core`; the driver's door to
//! agents stands in `driver`.

mod children;
mod connection;
mod options;
mod output;
mod run;
mod settings;
mod workload;

pub use run::{AgentError, Ended, run};
pub use settings::{Settings, SettingsError};
pub use workload::exec_as_agent_child;

pub use crate::agent_api::{join_token::Grants, protocol};
#[doc(hidden)]
pub use crate::compat::agent::*;
