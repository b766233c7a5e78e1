//! Cron patterns: their spellings, their times, and the warnings about them.

mod spelling;
mod times;
mod warnings;

pub(crate) use times::pattern;
pub use times::{local, next};
pub(crate) use warnings::warnings;
