//! The files in which releases up to 0.1.1 keep documents, and their copies in etcd.
//!
//! They are in use until a driver has imported them. After that a file stays until its document
//! changes, so that an upgrade which fails at once can go back.

pub(crate) mod export;
pub(crate) mod import;
pub(crate) mod names;
pub(crate) mod shared_files;
pub(crate) mod tokens;
