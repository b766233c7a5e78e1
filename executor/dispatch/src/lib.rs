//! Internal: makes the driver's calls to providers, within their limits.
//!
//! See [`Dispatcher`]. [`supply`] checks the signatures and attestations of images.
//!
//! May depend on: `executor-kit`, `executor-plugin`, `executor-proxy`, `executor-secret`,
//! `executor-util`, `reconciler-model`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod compat;
mod dedup;
mod dispatcher;
mod gate;
mod inspect;
mod job;
mod kill;
mod notice;
mod observe;
mod perform;
mod preflights;
mod probe;
mod queries;
mod redact;
mod report;
mod shared;
pub mod supply;
mod throttle;

pub use dispatcher::{Dispatcher, Settings};
pub use notice::Notice;
pub use preflights::Now;
pub use probe::{Detail, Probing, follows_backend};
pub use queries::{access::Access, images::Pulls};
pub use report::{Report, ReportSink};
pub use shared::FenceReader;
pub use throttle::available::AvailablePermits;
