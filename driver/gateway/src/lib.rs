//! Internal: keeps the gateways of a run current, with the certificates of its domains.
//!
//! The crate has no task or timer. [`feature`] connects it to the event loop, and the runner does the rest:
//!
//! - `layout` derives from the run's state what each machine's gateway must know.
//! - `hub` turns that into one table for each machine, and `tables` delivers them.
//! - `certificates` reads, orders and renews, and `logins` reads the secrets of `basic_auth`.
//! - `stored` loads and writes the state that outlives a driver, through `storage`.
//! - `progress` lets starts and drains of nodes wait for the tables.
//! - `status` sums up for `levelhead status`, and `requests` serves plans and `logs`.
//! - `domain_checks` checks a site from outside.
//!
//! May depend on: `driver-controller`, `driver-event-loop`, `driver-protocol`, `driver-work`,
//! `executor-gateway`, `executor-plugin`, `executor-proxy`, `executor-secret`, `executor-util`,
//! `executor-volume`, `reconciler-core`.
#![allow(missing_docs, clippy::missing_errors_doc, clippy::missing_panics_doc, reason = "internal")]

mod certificates;
mod domain_checks;
pub mod feature;
mod hub;
mod layout;
mod logins;
mod machine;
mod observed;
mod progress;
mod requests;
mod status;
mod storage;
mod stored;
mod tables;
mod witnesses;

pub use certificates::{
    Advice, Authority, Certificate, CertificateError, Failures, StoredCertificate,
};
pub use domain_checks::{check_domains, guarded_ports, open_ports};
pub use hub::{Hub, Surroundings};
pub use logins::{LoginError, read_login};
pub use progress::Challenges;
pub use requests::{access_log, check, inspect, leave_this_machine};
pub use storage::{Addresses, Storage};
