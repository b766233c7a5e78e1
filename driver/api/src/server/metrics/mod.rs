//! Metrics in the Prometheus text format.

pub(super) mod etcd;
mod run;

pub use run::render;
pub(crate) use run::{CONTENT_TYPE, RATE_INTERVAL_MAX, USAGE_WAIT};
