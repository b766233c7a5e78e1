//! The agent, which runs a workload on its node and reports to the driver.
//!
//! [`run()`] is the agent's main loop, configured by [`Settings`] from the environment. [`protocol`]
//! defines the messages and those environment variables, and [`Grants`] issues join tokens on the
//! driver's side. `reconciler-core` decides whether an agent may join; the listener is in `driver`.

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
