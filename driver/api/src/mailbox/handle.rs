//! The in-process interface to a driver.

use std::{panic::AssertUnwindSafe, sync::Arc};

use driver_controller::snapshot::published::Snapshot;
use driver_protocol::{
    AcceptedView, Change, Edit, ExplainView, OutputView, PlanView, Refusal, RefusalKind,
    ReleaseView, consent::Consent, requester::Requester,
};
use executor_dispatch::{Access, Pulls};
use executor_plugin::PullProgress;
use reconciler_core::id::{Generation, LogicalNodeId, PlanHash};
use tokio::sync::{mpsc, oneshot, watch};

use super::message::{Message, Request, Responder, StopReason};
use crate::{query::Reading, usage::sampler::UsageSampler};

/// Sends requests to a driver in this process, and reads its snapshots.
///
/// A change takes two calls: [`plan`](Self::plan) shows what an edit would do, and
/// [`apply`](Self::apply) confirms that plan by its hash. A handle is cheap to clone. Dropping it
/// does not stop the driver.
#[derive(Clone, Debug)]
pub struct Handle {
    inbox: mpsc::UnboundedSender<Message>,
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
    pub secrets: executor_plugin::secret::Secrets,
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

    /// Plans `edit` without changing anything.
    ///
    /// # Errors
    /// Fails if the edit is invalid or forbidden, or if the driver is stopping.
    pub async fn plan(&self, edit: Edit) -> Result<PlanView, Refusal> {
        self.plan_change(edit.into()).await
    }

    /// Like [`plan`](Self::plan), for an edit with options.
    ///
    /// # Errors
    /// Fails if the change is invalid or forbidden, or if the driver is stopping.
    pub async fn plan_change(&self, change: Change) -> Result<PlanView, Refusal> {
        self.request(|answer| Request::Plan(change, answer)).await
    }

    /// Explains a slot, or every slot of a group, from the latest snapshot.
    ///
    /// # Errors
    /// Fails if there is no such slot or group.
    pub fn explain(&self, subject: &str) -> Result<Vec<ExplainView>, Refusal> {
        let latest = Reading::of(Arc::clone(&self.published.borrow()));
        latest.explain(subject, &self.reach.paths, self.reach.traces.as_ref())
    }

    /// Returns the state of the trace export, or `None` if the environment names no collector.
    pub fn trace_export(&self) -> Option<driver_protocol::TraceExportView> {
        self.reach.traces.as_ref().map(super::traces::ExportState::view)
    }

    /// Confirms the plan of `edit` that has `hash`, and returns the new generation.
    ///
    /// Returns once the change is in the journal. The nodes converge afterwards.
    ///
    /// # Errors
    /// Fails if the plan is stale or was already used. Nothing is changed then.
    pub async fn apply(
        &self,
        edit: Edit,
        hash: PlanHash,
        source: Requester,
    ) -> Result<Generation, Refusal> {
        Ok(self.accept(edit, Consent::to(hash), source).await?.generation)
    }

    /// Like [`apply`](Self::apply), but `consent` may also cover a plan that has changed since it
    /// was shown.
    ///
    /// # Errors
    /// Fails if `consent` does not cover the current plan. Nothing is changed then.
    pub async fn accept(
        &self,
        edit: Edit,
        consent: Consent,
        source: Requester,
    ) -> Result<AcceptedView, Refusal> {
        self.accept_change(edit.into(), consent, source).await
    }

    /// Like [`accept`](Self::accept), for an edit with options.
    ///
    /// # Errors
    /// Fails if `consent` does not cover the current plan. Nothing is changed then.
    pub async fn accept_change(
        &self,
        change: Change,
        consent: Consent,
        source: Requester,
    ) -> Result<AcceptedView, Refusal> {
        self.request(|answer| Request::Apply { change, consent, source, answer }).await
    }

    /// Inspects a held slot or group and describes its holds. Ends them if `confirm` is their hash.
    ///
    /// # Errors
    /// Fails if the subject is not held, or if the hash does not match its holds.
    pub async fn release(
        &self,
        subject: String,
        confirm: Option<PlanHash>,
    ) -> Result<ReleaseView, Refusal> {
        self.request(|answer| Request::Release { subject, confirm, answer }).await
    }

    /// Returns the last output that the agent of `slot` reported.
    ///
    /// # Errors
    /// Fails if the slot has no connected agent.
    pub async fn output(&self, slot: LogicalNodeId) -> Result<OutputView, Refusal> {
        self.request(|answer| Request::Output(slot, answer)).await
    }

    /// Returns once the event loop is responsive and not blocked on the journal. Meant for
    /// watchdogs.
    ///
    /// # Errors
    /// Fails if the driver has stopped.
    pub async fn ping(&self) -> Result<(), Refusal> {
        self.request(Request::Ping).await
    }

    /// Asks the driver to shut down gracefully. The nodes keep running.
    pub fn stop(&self, reason: StopReason) {
        // Sending fails only if the driver has already stopped.
        drop(self.inbox.send(Message::Stop(reason)));
    }

    pub(super) async fn request<T>(
        &self,
        request: impl FnOnce(Responder<T>) -> Request,
    ) -> Result<T, Refusal> {
        let (answer, reply) = oneshot::channel();
        let gone = || Refusal {
            kind: RefusalKind::Unavailable,
            message: "the driver has stopped".to_owned(),
            moved: Vec::new(),
            hint: None,
        };
        self.inbox.send(Message::Request(request(answer))).map_err(|_closed| gone())?;
        reply.await.map_err(|_dropped| gone())?
    }
}
