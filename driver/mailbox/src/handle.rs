//! The in-process interface to a driver.

use std::{panic::AssertUnwindSafe, sync::Arc, time::Duration};

use driver_controller::{clock::system_clock, snapshot::published::Snapshot};
use driver_protocol::{
    Accepted, Change, OutputView, Plan, Refusal, ReleaseView, UsageView,
    data_task::{DataCall, DataProgress},
    released,
    requester::{Consent, Requester},
};
use executor_dispatch::{Access, Pulls};
use executor_plugin::PullProgress;
use executor_util::documents::Documents;
use reconciler_core::id::{LogicalNodeId, PlanHash};
use tokio::sync::{mpsc, oneshot, watch};

use super::message::{Message, Request, Responder, StopReason};
use crate::{
    doctor::{Call, Progress},
    reading::Reading,
    usage::sampler::UsageSampler,
};

/// Sends requests to a driver in this process, and reads its snapshots.
///
/// A change takes two calls: [`plan`](Self::plan) shows what an edit would do, and
/// [`apply`](Self::apply) confirms that plan by its hash. A handle is cheap to clone. Dropping it
/// does not stop the driver.
#[derive(Clone, Debug)]
pub struct Handle {
    pub(crate) inbox: mpsc::UnboundedSender<Message>,
    published: watch::Receiver<Arc<Snapshot>>,
    /// It is only read, and a handle has been unwind safe since release 0.1.
    reach: Arc<AssertUnwindSafe<Reach>>,
}

/// What a handle reaches without a message to the event loop.
#[derive(Debug)]
pub struct Reach {
    pub paths: checkpoint::local::paths::StatePaths,
    pub pulls: Pulls,
    pub access: Access,
    pub secrets: executor_secret::Secrets,
    pub usage: Arc<UsageSampler>,
    /// Set if the run is in etcd.
    pub cluster: Option<checkpoint::etcd::Cluster>,
    /// Set if the environment names a collector.
    pub traces: Option<super::traces::ExportState>,
}

impl Handle {
    #[doc(hidden)]
    pub fn new(
        inbox: mpsc::UnboundedSender<Message>,
        published: watch::Receiver<Arc<Snapshot>>,
        reach: Reach,
    ) -> Self {
        Self { inbox, published, reach: Arc::new(AssertUnwindSafe(reach)) }
    }

    #[doc(hidden)]
    pub fn reach(&self) -> &Reach {
        &self.reach
    }

    /// Returns the image pulls in progress. A confirmation waits for those of its plan.
    pub fn pulls(&self) -> Vec<PullProgress> {
        self.reach.pulls.progress()
    }

    /// Returns a receiver that holds the latest snapshot and can wait for the next one.
    pub fn published(&self) -> watch::Receiver<Arc<Snapshot>> {
        self.published.clone()
    }

    /// Explains a slot, or every slot of a group, from the latest snapshot.
    ///
    /// # Errors
    /// Fails if there is no such slot or group.
    pub fn explain(&self, subject: &str) -> Result<Vec<released::ExplainView>, released::Refusal> {
        let latest = Reading::of(Arc::clone(&self.published.borrow()));
        let views = latest.explain(subject, &self.reach.paths, self.reach.traces.as_ref())?;
        Ok(views.into_iter().map(Into::into).collect())
    }

    /// Returns the state of the trace export, or `None` if the environment names no collector.
    pub fn trace_export(&self) -> Option<driver_protocol::TraceExportView> {
        self.reach.traces.as_ref().map(super::traces::ExportState::view)
    }

    /// Plans `change` without changing anything.
    #[doc(hidden)]
    pub async fn propose(&self, change: Change) -> Result<Plan, Refusal> {
        self.request(|answer| Request::Plan(change, answer)).await
    }

    /// Applies `change` if `consent` covers its current plan. Returns once it is in the journal.
    #[doc(hidden)]
    pub async fn confirm(
        &self,
        change: Change,
        consent: Consent,
        source: Requester,
    ) -> Result<Accepted, Refusal> {
        let accepted =
            self.request(|answer| Request::Apply { change, consent, source, answer }).await?;
        // On etcd, the providers of an applied file are written beside its commit.
        Documents::of(self.reach.paths.dir()).flush().await;
        Ok(accepted)
    }

    /// Begins, follows or cancels a backup, a restore or a deletion of slot data.
    #[doc(hidden)]
    pub async fn data_task(&self, call: DataCall) -> Result<DataProgress, Refusal> {
        self.request(|answer| Request::Data(call, answer)).await
    }

    /// Inspects a held slot or group and describes its holds. Ends them if `confirm` is their hash.
    ///
    /// # Errors
    /// Fails if the subject is not held, or if the hash does not match its holds.
    pub async fn release(
        &self,
        subject: String,
        confirm: Option<PlanHash>,
    ) -> Result<ReleaseView, released::Refusal> {
        Ok(self.request(|answer| Request::Release { subject, confirm, answer }).await?)
    }

    /// Returns the last output that the agent of `slot` reported.
    ///
    /// # Errors
    /// Fails if the slot has no connected agent.
    pub async fn output(&self, slot: LogicalNodeId) -> Result<OutputView, released::Refusal> {
        Ok(self.request(|answer| Request::Output(slot, answer)).await?)
    }

    /// Returns once the event loop is responsive and not blocked on the journal. Meant for
    /// watchdogs.
    ///
    /// # Errors
    /// Fails if the driver has stopped.
    pub async fn ping(&self) -> Result<(), released::Refusal> {
        Ok(self.request(Request::Ping).await?)
    }

    /// Asks the driver to shut down gracefully. The nodes keep running.
    pub fn stop(&self, reason: StopReason) {
        // Sending fails only if the driver has already stopped.
        drop(self.inbox.send(Message::Stop(reason)));
    }

    /// Asks the driver to stop the nodes on its machine, and then itself. The next driver starts them.
    #[doc(hidden)]
    pub fn stop_with_machine(&self) {
        drop(self.inbox.send(Message::Shutdown));
    }

    /// The usage of every node, with CPU rates over at most `longest`.
    #[doc(hidden)]
    pub async fn usage(&self, longest: Duration) -> UsageView {
        let (reach, snapshot) = (self.reach(), Arc::clone(&self.published().borrow()));
        let providers = |name: &_| reach.access.provider(name);
        reach.usage.view(&snapshot, &providers, longest, || system_clock()()).await
    }

    #[doc(hidden)]
    pub async fn doctor(&self, call: Call) -> Result<Progress, Refusal> {
        self.request(|answer| Request::Doctor(call, answer)).await
    }

    #[doc(hidden)]
    pub async fn request<T>(
        &self,
        request: impl FnOnce(Responder<T>) -> Request,
    ) -> Result<T, Refusal> {
        let (answer, reply) = oneshot::channel();
        let gone = Refusal::driver_stopped;
        self.inbox.send(Message::Request(request(answer))).map_err(|_closed| gone())?;
        reply.await.map_err(|_dropped| gone())?
    }
}
