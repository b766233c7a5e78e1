//! The console's event loop, and record and replay.

pub(crate) mod backoff;
mod clock;
pub(crate) mod cost;
mod drivers;
pub(crate) mod error;
pub(crate) mod files;
pub mod recording;
pub(crate) mod redraw_timer;
pub(crate) mod replay;
pub(crate) mod run;
#[doc(hidden)]
pub mod tools;
#[doc(hidden)]
pub mod usage;
