//! The certificates of a run's domains.
//!
//! `source` says where each comes from. `orders` loads them, and orders them when the core says so.
//! `authority` does the I/O for that, through `acme` or `local`. `x509` reads one, and `renewal` asks
//! the authority when to replace it.

mod acme;
mod authority;
mod error;
mod local;
mod orders;
mod renewal;
mod source;
mod x509;

pub(crate) use authority::Issuers;
pub(crate) use authority::read_files;
pub use authority::{Authority, Failures, StoredCertificate};
pub use error::CertificateError;
pub(crate) use local::{authority_path, identity};
pub(crate) use orders::{LoadCertificates, OrderCertificates, ReadOwnFiles};
pub use renewal::Advice;
pub(crate) use renewal::AskForRenewal;
pub(crate) use source::{Domain, declared_sources};
pub use x509::Certificate;
