//! Plan, confirm, apply and wait: shared by every verb that changes a run.

pub mod apply;
pub mod deadline;
mod deploy;
mod domain_checks;
pub mod entry;
mod gateways;
pub(crate) mod kills;
mod output;
pub mod prompt;
pub mod pulls;
mod renew;
pub mod request;
mod runs;
mod summary;
mod turn;
pub mod wait;
