//! Lists and inspects providers.

pub(crate) mod collect;
pub(crate) mod gpus;
mod schedule;
mod sites;

pub(crate) use schedule::{FIRST_ROUND_TIMEOUT, UNNEEDED_WAIT, is_remote_service};
