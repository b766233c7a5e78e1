//! The `[service.NAME]` tables, and what they mean for the groups.

mod checks;
mod http;
pub mod ingress;
mod options;
mod references;
pub(super) mod surge;
mod table;

pub use http::ascii_domain;
pub(super) use table::listen;
pub(crate) use table::read;
