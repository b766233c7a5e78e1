//! Publishes snapshots to the handles and the API server.

use std::sync::Arc;

use driver_controller::{Controller, snapshot::published::Snapshot};
use driver_protocol::DriverView;
use reconciler_core::time::Timestamp;
use tokio::sync::watch;

/// The sending side of the snapshot channel.
pub(crate) struct Publisher {
    sender: watch::Sender<Arc<Snapshot>>,
    driver: DriverView,
    /// True if the state has changed since the end of the last step.
    is_stale: bool,
}

impl Publisher {
    pub(crate) fn new(controller: &Controller, now: Timestamp) -> Self {
        let driver = DriverView {
            pid: std::process::id(),
            since: now,
            fence: controller.fence(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
        };
        let sender = watch::Sender::new(Arc::new(Snapshot::live(controller, &driver, now)));
        Self { sender, driver, is_stale: false }
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<Snapshot>> {
        self.sender.subscribe()
    }

    pub(crate) const fn driver(&self) -> &DriverView {
        &self.driver
    }

    /// See `Driver::temporary`. Later snapshots inherit the mark.
    pub(crate) fn mark_temporary(&self) {
        self.sender.send_modify(|snapshot| Arc::make_mut(snapshot).is_temporary = true);
    }

    pub(crate) const fn mark_stale(&mut self) {
        self.is_stale = true;
    }

    /// True if a new snapshot is needed: the state changed, the work in progress ended, or the
    /// first round of listings did.
    pub(crate) fn take_due(&mut self, in_progress: bool, observed: bool) -> bool {
        let last = self.sender.borrow();
        std::mem::take(&mut self.is_stale)
            || (last.in_progress && !in_progress)
            || (!last.observed && observed)
    }

    /// Ends every watch. Handles keep the last snapshot.
    pub(crate) fn close(&mut self) {
        let last = Arc::clone(&self.sender.borrow());
        self.sender = watch::Sender::new(last);
    }

    pub(crate) fn publish(&self, mut snapshot: Snapshot) {
        snapshot.is_temporary = self.sender.borrow().is_temporary;
        self.sender.send_replace(Arc::new(snapshot));
    }
}
