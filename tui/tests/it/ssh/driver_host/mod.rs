//! `[driver] host`: the driver on one of the hosts, and checkouts that only talk to it.

mod deploys;
mod moves;
mod service;
pub(crate) mod support;
mod team;
