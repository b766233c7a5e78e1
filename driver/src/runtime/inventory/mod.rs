//! Lists and inspects providers.

pub(crate) mod collect;

mod schedule;

pub(crate) use schedule::FIRST_ROUND_TIMEOUT;
