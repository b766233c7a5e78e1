//! Uses a backend through the store traits alone.

use std::{
    sync::{
        Arc,
        mpsc::{Receiver, channel},
    },
    time::Duration,
};

use checkpoint::{
    model::recovered::Recovered,
    store::{
        Backend, BackendError, BackendErrorKind, Commit, Committed, Leader, ReadStore, Store,
        StoreError,
    },
};
use reconciler_core::{durable::Durable, effect::Intent};

use crate::support::{builders::claim, etcd::eventually};

/// One journal, as two drivers reach it. In etcd, each has its own state directory.
pub(super) struct Run {
    pub(super) here: Arc<dyn Backend>,
    pub(super) there: Arc<dyn Backend>,
}

/// A leader, until it is dropped.
pub(super) struct Term {
    pub(super) store: Box<dyn Store>,
    pub(super) recovered: Recovered,
    woken: Receiver<()>,
}

/// The result of `call`, once the backend is available.
pub(super) fn answer<T>(call: impl Fn() -> Result<T, BackendError>) -> Result<T, BackendError> {
    eventually("the backend", || match call() {
        Err(error) if error.kind() == BackendErrorKind::Unavailable => None,
        result => Some(result),
    })
}

impl Run {
    pub(super) fn swapped(&self) -> Self {
        Self { here: Arc::clone(&self.there), there: Arc::clone(&self.here) }
    }

    pub(super) fn lead(&self) -> Term {
        let (wake, woken) = channel();
        let lead = || {
            let wake = wake.clone();
            self.here.lead(&claim(), Box::new(move || wake.send(()).unwrap_or_default()))
        };
        let Leader { store, recovered, fence, .. } = answer(lead).unwrap();
        assert_eq!(fence(), recovered.fence);
        Term { store, recovered, woken }
    }

    /// Reads as the driver that does not lead.
    pub(super) fn read(&self) -> Box<dyn ReadStore> {
        answer(|| self.there.read()).unwrap()
    }
}

impl Term {
    /// The next result. It polls again only after the store has woken it.
    pub(super) fn wait(&mut self) -> Committed {
        loop {
            if let Some(committed) = self.store.poll() {
                return committed;
            }
            self.woken.recv_timeout(Duration::from_secs(90)).unwrap();
        }
    }

    pub(super) fn persist(&mut self, commit: Commit) -> Result<Vec<Durable<Intent>>, StoreError> {
        let ticket = self.store.submit(commit);
        let committed = self.wait();
        assert_eq!(committed.ticket, ticket);
        committed.result
    }
}
