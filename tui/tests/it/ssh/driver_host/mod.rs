//! `[driver] host`: the driver on one of the hosts, and checkouts that only talk to it.

mod deploys;
mod moves;
mod service;
mod standing_orders;
pub(crate) mod support;
mod team;
