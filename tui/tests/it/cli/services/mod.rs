//! Services: traffic during changes, single connections, and addresses.

mod addresses;
mod autoscale;
mod connections;
mod ports;
pub(crate) mod shop;
mod starvation;
pub(crate) mod support;
mod traffic;
