//! The SSH key with which a run's server logs in to its hosts.

mod access;
mod revoke;
pub mod scripts;

pub use access::{Access, CONFIG, DIR, KEY, KNOWN_HOSTS, KeyChanges};
pub use revoke::{Revocation, Revoked};
