//! `[driver] host`: the driver on one of the hosts, and checkouts that only talk to it.

mod branches;
mod console;
mod deploys;
mod drill;
mod etcd_members;
mod keys;
mod ledger;
mod migrations;
mod moves;
mod output;
mod projects;
mod recovery;
mod results;
mod returns;
mod service;
mod snapshots;
mod standbys;
mod standing_orders;
pub(crate) mod support;
mod team;
mod undisturbed;
mod variables;
