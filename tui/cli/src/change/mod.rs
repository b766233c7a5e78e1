//! Plan, confirm, apply and wait: shared by every verb that changes a run.

pub(crate) mod apply;
pub(crate) mod deadline;
pub(crate) mod entry;
pub(crate) mod kills;
pub(crate) mod prompt;
pub(crate) mod pulls;
mod renew;
pub(crate) mod request;
mod runs;
pub(crate) mod wait;
