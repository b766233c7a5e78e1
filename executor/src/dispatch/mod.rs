//! Sends durable intents to providers, and reports the results to the driver. See [`Dispatcher`].

mod dedup;
mod dispatcher;
mod gate;
mod inspect;
mod job;
mod notice;
mod observe;
mod perform;
mod preflights;
mod probe;
mod queries;
mod redact;
mod report;
mod shared;
pub(crate) mod throttle;

pub use dispatcher::{Dispatcher, Settings};
pub use notice::Notice;
pub use preflights::Now;
pub use probe::Probing;
pub use queries::access::Access;
pub use queries::images::Pulls;
pub use report::{Report, ReportSink};
pub use shared::FenceReader;
pub use throttle::available::AvailablePermits;

#[doc(hidden)]
pub use crate::compat::dispatch::*;
