//! The tables of volumes, networks and services, and the keys with which groups use them.

mod compose;
mod dns;
mod network_reach;
mod networks;
pub mod read;
pub mod services;
mod shared_network;
pub(crate) mod volumes;
