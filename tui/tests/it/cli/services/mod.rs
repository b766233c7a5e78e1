//! Services: traffic during changes, single connections, and addresses.

mod addresses;
mod connections;
pub(crate) mod shop;
pub(crate) mod support;
mod traffic;
