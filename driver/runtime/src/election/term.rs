//! Runs one term of a leader on a runtime of its own.
//!
//! The process outlives the term. Shutting the runtime down ends every task of the term, with its
//! provider calls, sockets and tunnels, as the end of the process would.

use std::{thread, time::Duration};

use checkpoint::{etcd::Leadership, store::StoreError};
use driver_event_loop::{DriveError, Ended};
use executor_dispatch::FenceReader;
use reconciler_core::id::Fence;
use tokio::sync::oneshot;

use super::succession::{Succession, Successor};

/// The interval between checks of the lease, which need no request.
const CHECK_PERIOD: Duration = Duration::from_millis(50);

/// The leadership under which a driver runs.
pub(crate) struct Term {
    /// Stores the documents that a successor needs.
    pub(crate) _sharing: driver_documents::Sharing,
    pub(crate) leadership: Leadership,
    /// The driver's own fence, and the one in force.
    pub(crate) fences: (Fence, FenceReader),
    /// Set if the driver may hand over.
    pub(crate) succession: Option<Box<Succession>>,
}

impl Term {
    /// Runs `driving` until it ends, the leadership is lost, or this future is dropped.
    pub(crate) async fn run(
        mut self,
        driving: impl Future<Output = Result<Ended, DriveError>> + Send + 'static,
    ) -> Result<Ended, DriveError> {
        let (mut result, received) = oneshot::channel();
        let body = move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            let runtime = match runtime {
                Ok(runtime) => runtime,
                Err(error) => return tracing::error!(%error, "cannot start the leader's runtime"),
            };
            let (succession, mut successor) = (self.succession.take(), None::<Successor>);
            let search = async {
                if let Some(succession) = succession {
                    successor = succession.run().await;
                }
                std::future::pending().await
            };
            let ended = runtime.block_on(async {
                tokio::select! {
                    biased;
                    () = result.closed() => Err(DriveError::Journal(StoreError::WriterGone)),
                    lost = self.lost() => Err(DriveError::Journal(lost)),
                    ended = Box::pin(driving) => ended,
                    never = search => never,
                }
            });
            runtime.shutdown_background();
            if let Some(successor) = successor {
                successor.appoint(&self.leadership);
            }
            // Unless a candidate still has the lease, this lets a standby take over.
            drop(self);
            drop(result.send(ended));
        };
        if let Err(error) = thread::Builder::new().name("leader".to_owned()).spawn(body) {
            tracing::error!(%error, "cannot start the leader's thread");
        }
        received.await.unwrap_or(Err(DriveError::Journal(StoreError::WriterGone)))
    }

    async fn lost(&self) -> StoreError {
        while self.leadership.is_held() {
            tokio::time::sleep(CHECK_PERIOD).await;
        }
        let (mine, present) = &self.fences;
        StoreError::Fenced { mine: *mine, present: present() }
    }
}
