//! Sends durable intents to providers, and reports the results to the driver. See [`Dispatcher`].

mod access;
mod dedup;
mod dispatcher;
mod gate;
mod images;
mod inspect;
mod job;
mod notice;
mod observe;
mod perform;
mod preflights;
mod probe;
mod redact;
mod report;
mod shared;
pub(crate) mod throttle;
mod warnings;

pub use access::Access;
pub use dispatcher::{Dispatcher, Settings};
pub use images::Pulls;
pub use notice::Notice;
pub use preflights::Now;
pub use probe::Probing;
pub use report::{Report, ReportSink};
pub use shared::FenceReader;
pub use throttle::available::AvailablePermits;

#[doc(hidden)]
pub use crate::compat::dispatch::*;
