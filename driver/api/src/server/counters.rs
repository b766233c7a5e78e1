//! Request and connection counts of the API server, exported by `/metrics`.

use std::sync::atomic::AtomicU64;

use axum::http::StatusCode;
use prometheus_client::metrics::{counter::Counter, gauge::Gauge};

#[derive(Debug, Default)]
pub(crate) struct ApiCounters {
    /// Responses with a status below 400.
    pub(crate) success: Counter,
    pub(crate) client_error: Counter,
    pub(crate) server_error: Counter,
    pub(crate) connections: Gauge<u64, AtomicU64>,
    /// Connections rejected at the connection limit.
    pub(crate) rejected: Counter,
    pub(crate) watchers: Gauge<u64, AtomicU64>,
    /// Gaps reported to watch clients that fell behind.
    pub(crate) gaps: Counter,
}

impl ApiCounters {
    pub(crate) fn record_response(&self, status: StatusCode) {
        if status.is_server_error() {
            self.server_error.inc();
        } else if status.is_client_error() {
            self.client_error.inc();
        } else {
            self.success.inc();
        }
    }
}
