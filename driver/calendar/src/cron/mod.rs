//! Cron patterns: their spellings, their times, and the warnings about them.

mod spelling;
mod times;
mod warnings;

pub use times::{local, next, pattern};
pub use warnings::warnings;
