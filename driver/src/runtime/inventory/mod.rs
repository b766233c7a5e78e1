//! Lists and inspects providers.

pub(crate) mod collect;
pub(crate) mod fact_queue;
pub(crate) mod schedule;
