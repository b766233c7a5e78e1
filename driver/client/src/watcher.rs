//! Follows the state of a run, wherever its driver runs.

use std::sync::Arc;

use driver_api::{CallError, Seen, Update, Watch};
use driver_controller::snapshot::published::Snapshot;
use driver_protocol::{Refusal, ResourceView};
use tokio::sync::watch;

/// A stream of the states of a run.
#[derive(Debug)]
pub struct Watcher(Source);

#[derive(Debug)]
enum Source {
    Embedded {
        published: watch::Receiver<Arc<Snapshot>>,
        started: bool,
        resources: Vec<ResourceView>,
    },
    Attached(Box<Watch>),
}

impl Watcher {
    pub(crate) const fn embedded(published: watch::Receiver<Arc<Snapshot>>) -> Self {
        Self(Source::Embedded { published, started: false, resources: Vec::new() })
    }

    pub(crate) fn attached(watch: Watch) -> Self {
        Self(Source::Attached(Box::new(watch)))
    }

    /// The volumes, networks and services as of the last view that [`next`](Self::next) returned.
    pub fn resources(&self) -> &[ResourceView] {
        match &self.0 {
            Source::Embedded { resources, .. } => resources,
            Source::Attached(watch) => watch.resources(),
        }
    }

    /// Returns the current state on the first call, and then waits for each change. Changes in
    /// quick succession are merged. After an error, the next call reconnects.
    ///
    /// # Errors
    /// Fails if the driver does not respond, or stops.
    ///
    /// # Cancel safety
    /// Dropping the future loses no update.
    pub async fn next(&mut self) -> Result<Seen, CallError> {
        self.next_update().await.map(Seen::from)
    }

    #[doc(hidden)]
    pub async fn next_update(&mut self) -> Result<Update, CallError> {
        match &mut self.0 {
            Source::Attached(watch) => watch.next().await,
            Source::Embedded { published, started, resources } => {
                if *started && published.changed().await.is_err() {
                    return Err(Refusal::driver_stopped().into());
                }
                *started = true;
                let latest = published.borrow_and_update().clone();
                *resources = latest.resources();
                Ok(Update::View(Arc::new(latest.run_view())))
            }
        }
    }
}
