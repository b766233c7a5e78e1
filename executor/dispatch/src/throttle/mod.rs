//! Rate limits, queues and permits of one provider.

pub(crate) mod available;
pub(crate) mod deadline;
pub(crate) mod permits;
pub(crate) mod provider;
pub(crate) mod queue;
pub(crate) mod rate_limit;
