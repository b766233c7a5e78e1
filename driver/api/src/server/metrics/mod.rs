//! Metrics in the Prometheus text format.

pub(super) mod etcd;
pub(crate) mod http;
mod run;
pub(super) mod traces;

pub(crate) use run::{CONTENT_TYPE, RATE_INTERVAL_MAX, USAGE_WAIT, render};
