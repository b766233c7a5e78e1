//! Lists and inspects providers.

pub mod collect;
pub mod gpus;
mod schedule;
mod sites;

pub use schedule::FIRST_ROUND_TIMEOUT;
pub use schedule::UNNEEDED_WAIT;
pub use schedule::is_remote_service;
