//! The agent: what runs a workload on its node and speaks for it to the driver.
//!
//! [`protocol`] is what the two say to each other and what a node's environment tells its agent; `grant` is the driver's
//! side of a token, and [`run`] the agent itself. Who is let in is decided by `reconciler-core`; the driver's door to
//! agents stands in `driver`.

mod children;
mod connection;
mod join_token;
mod options;
mod output;
pub mod protocol;
mod run;
mod settings;
mod workload;

pub use join_token::Grants;
pub(crate) use options::settings_env;
pub use run::{AgentError, Ended, run};
pub use settings::{Settings, SettingsError};
pub use workload::become_below;
