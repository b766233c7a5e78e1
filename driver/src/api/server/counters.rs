//! The API's own counters, for its metrics: what was asked, what was refused, and who fell behind.

use std::sync::atomic::{AtomicU64, Ordering};

use axum::http::StatusCode;

/// A number that many count.
#[derive(Debug, Default)]
pub(crate) struct Counter(AtomicU64);

impl Counter {
    /// Counts one more.
    pub(crate) fn up(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts one less.
    pub(crate) fn down(&self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }

    /// The number.
    pub(crate) fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// What was counted.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    /// Answers with a status of 2xx.
    pub(crate) done: Counter,
    /// Answers with a status of 4xx.
    pub(crate) refused: Counter,
    /// Answers with a status of 5xx.
    pub(crate) failed: Counter,
    /// Connections that are open.
    pub(crate) connections: Counter,
    /// Connections that found no place.
    pub(crate) turned_away: Counter,
    /// Watches that are under way.
    pub(crate) watchers: Counter,
    /// Gaps that watchers were told of.
    pub(crate) gaps: Counter,
}

impl Tally {
    /// Counts an answer.
    pub(crate) fn answered(&self, status: StatusCode) {
        if status.is_server_error() {
            self.failed.up();
        } else if status.is_client_error() {
            self.refused.up();
        } else {
            self.done.up();
        }
    }
}
