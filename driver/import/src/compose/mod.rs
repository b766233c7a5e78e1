//! Converts Compose files.
//!
//! `load` merges the files into one tree, and `project` finds what services need to know about each
//! other. `convert` then calls one module per topic for each service, and `report` lists the rest.
//! For a site, `production` first rewrites the tree.

mod build;
mod command;
mod container;
mod convert;
mod develop;
mod environment;
mod host_mounts;
mod lifecycle;
mod load;
mod merge;
mod mounts;
mod networks;
mod ports;
mod production;
mod project;
mod report;

pub(super) use convert::write;
pub(super) use load::{listed_files, load};
pub(super) use production::{Stack, backing, is_compose};
