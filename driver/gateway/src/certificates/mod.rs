//! The certificates of a run's domains.
//!
//! `book` has what is known of each, and `keeper` orders them when the core says so: from `acme`, or
//! from the authority in `local`. `x509` reads one.

mod acme;
mod book;
mod keeper;
mod local;
mod x509;

pub(crate) use book::Certificates;
pub use keeper::CertificateEvent;
pub(crate) use keeper::keep;
pub(crate) use local::identity;
pub(crate) use x509::own_files;
