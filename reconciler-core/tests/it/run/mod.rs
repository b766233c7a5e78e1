//! The decisions about a whole run.

mod autoscale;
mod expiry;
mod exposure;
mod images;
mod maintenance;
mod migration;
mod orphans;
mod schedule;
mod support;
