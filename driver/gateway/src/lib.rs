//! Internal: keeps the gateways of a run current, and gets the certificates of its domains.
//!
//! - `layout` derives from the run's state what each machine's gateway must know.
//! - `hub` has that for all machines, and `worker` delivers it to one.
//! - `certificates` orders, stores and renews.
//! - `status` writes what `levelhead status` shows, and `requests` serves plans and `logs`.
//!
//! May depend on: `driver-protocol`, `executor-gateway`, `executor-plugin`, `executor-proxy`,
//! `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod certificates;
mod hub;
mod layout;
mod machine;
mod requests;
mod status;
mod worker;

pub use certificates::CertificateEvent;
pub use hub::{Gateways, Surroundings};
pub use requests::{access_log, check};
