//! Submits commits to the journal, and holds back the permits, replies and log lines that depend
//! on them.
//!
//! 1. `submit` hands a commit to the store, and returns its ticket without waiting.
//! 2. `flush` starts one sync for everything that was submitted.
//! 3. `poll` takes the result of a commit, and sends the replies that waited for it.
//! 4. `complete` returns that commit's intents, which are now durable, and lifts its barrier.
//!
//! So no intent, permit, confirmation or logged event gets ahead of the journal. This assumes that
//! the store returns one result for each commit, in the order of submission.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use checkpoint::store::{
    BackendError, Commit, Committed, ResourceStore, ResourceWrite, Store, StoreError, StoreStats,
    Ticket,
};
use driver_mailbox::message::Responder;
use driver_operations::log_event::LogEvent;
use driver_protocol::{Refusal, RefusalKind, refusal::refuse};
use driver_work::{Basis, Mark};
use executor_dispatch::FenceReader;
use executor_plugin::permit::Permit;
use executor_util::error::chain;
use reconciler_core::{
    durable::Durable,
    effect::Intent,
    id::{Fence, Generation, PlanHash},
    resource::ResourceRecord,
};
use tokio::time::Instant;

use super::pending_log::PendingLogEvents;

/// The most commits that may wait for a failing store, well below the length of its queue.
const BACKLOG_MAX: usize = 256;

/// A reply that waits for a commit.
type DeferredReply = Box<dyn FnOnce(Result<(), Refusal>) + Send>;

/// The replies that wait for their commits, oldest first.
#[derive(Default)]
struct Replies(VecDeque<(Ticket, DeferredReply)>);

impl Replies {
    fn refuse_all(&mut self, refusal: &Refusal) {
        for (_, reply) in self.0.drain(..) {
            reply(Err(refusal.clone()));
        }
    }
}

impl Drop for Replies {
    /// A driver that is dropped, as at the end of its lease, may still store its commits.
    fn drop(&mut self) {
        self.refuse_all(&stopped_in_doubt());
    }
}

/// The event loop's side of the journal.
pub struct JournalWriter {
    store: Box<dyn Store>,
    /// The number of commits that were submitted and have no result yet.
    open_commits: usize,
    fence: Fence,
    current_fence: FenceReader,
    /// The last commit that was submitted.
    submitted: Mark,
    /// The last commit that the store has written or refused. It stops when the store fails.
    settled: Mark,
    /// The last commit with a new generation of the shape, and that generation.
    shape: Mark,
    generation: Option<Generation>,
    /// When the store last returned a result, or stopped being idle.
    progressed: Instant,
    /// The commit that must be durable before the next pass.
    barrier: Option<Ticket>,
    replies: Replies,
    log: PendingLogEvents,
}

impl JournalWriter {
    pub fn new(store: Box<dyn Store>, fence: Fence, current_fence: FenceReader) -> Self {
        Self {
            store,
            open_commits: 0,
            fence,
            current_fence,
            submitted: Mark::default(),
            settled: Mark::default(),
            shape: Mark::default(),
            generation: None,
            progressed: Instant::now(),
            barrier: None,
            replies: Replies::default(),
            log: PendingLogEvents::default(),
        }
    }

    /// False if the store has no place for volumes, networks and services.
    pub(crate) fn keeps_resources(&mut self) -> bool {
        self.store.resources().is_some()
    }

    /// Takes the intents for resources that have become durable.
    pub(crate) fn take_resource_intents(&mut self) -> Vec<Durable<Arc<ResourceRecord>>> {
        self.store.resources().map(ResourceStore::take_durable).unwrap_or_default()
    }

    /// Submits `commit` together with `resources`. Its `events` are logged once it is durable.
    pub fn submit(
        &mut self,
        commit: Commit,
        resources: Vec<ResourceWrite>,
        events: Vec<LogEvent>,
    ) -> Ticket {
        // The time in which the store had nothing to do must not count as a stall.
        if self.is_idle() {
            self.progressed = Instant::now();
        }
        self.open_commits += 1;
        self.submitted.0 += 1;

        // A schedule that fires also writes the shape, under the same generation.
        if let Some(row) = &commit.shape
            && self.generation != Some(row.shape.generation)
        {
            self.generation = Some(row.shape.generation);
            self.shape = self.submitted;
        }

        let ticket = match self.store.resources() {
            Some(store) if !resources.is_empty() => store.submit_with(commit, resources),
            Some(_) | None => self.store.submit(commit),
        };
        self.log.wait(ticket, events);
        ticket
    }

    /// The last submitted commit that has a part of `basis`.
    pub const fn mark(&self, basis: Basis) -> Mark {
        match basis {
            Basis::Records => self.submitted,
            Basis::Shape => self.shape,
        }
    }

    /// The last commit that a reader of the journal sees.
    pub const fn settled(&self) -> Mark {
        self.settled
    }

    /// A permit for work that follows from the commits up to `mark`, once those are durable.
    pub fn permit(&self, mark: Mark) -> Option<Permit> {
        (mark <= self.settled).then(|| self.new_permit())
    }

    /// Replies with a permit once `ticket` is durable.
    pub(crate) fn defer_permit(&mut self, ticket: Ticket, responder: Responder<Permit>) {
        self.defer(ticket, self.new_permit(), responder);
    }

    fn new_permit(&self) -> Permit {
        Permit::issue(self.fence, Arc::clone(&self.current_fence))
    }

    /// Blocks passes until the commit of `ticket` has a result.
    pub(crate) const fn set_barrier(&mut self, ticket: Option<Ticket>) {
        self.barrier = ticket;
    }

    pub const fn has_barrier(&self) -> bool {
        self.barrier.is_some()
    }

    /// True if every submitted commit has a result.
    pub const fn is_idle(&self) -> bool {
        self.open_commits == 0
    }

    /// True if more observations can be submitted while the store returns no results.
    pub(crate) const fn has_room(&self) -> bool {
        self.barrier.is_none() && self.open_commits < BACKLOG_MAX
    }

    /// See [`Store::keep_trying`].
    pub(crate) fn keep_trying(&mut self) {
        self.store.keep_trying();
    }

    pub(crate) fn outage(&self) -> Option<BackendError> {
        self.store.outage()
    }

    /// How long the store has been working on commits without a result.
    pub(crate) fn waited(&self) -> Duration {
        if self.is_idle() { Duration::ZERO } else { self.progressed.elapsed() }
    }

    /// True if a plan with this hash was already confirmed.
    pub(crate) fn is_used(&self, hash: &PlanHash) -> bool {
        self.store.is_used(hash)
    }

    pub(crate) fn stats(&self) -> StoreStats {
        self.store.stats()
    }

    /// Starts one sync for everything that was submitted.
    pub fn flush(&mut self) {
        self.store.flush();
    }

    /// Replies with `value` once `ticket` is durable.
    pub fn defer<T: Send + 'static>(&mut self, ticket: Ticket, value: T, responder: Responder<T>) {
        // Sending fails only if the client has disconnected.
        let send = move |result: Result<(), Refusal>| drop(responder.send(result.map(|()| value)));
        self.replies.0.push_back((ticket, Box::new(send)));
    }

    /// Takes the result of the next commit, and sends the replies that waited for it.
    pub(crate) fn poll(&mut self) -> Option<Committed> {
        let committed = self.store.poll()?;
        self.progressed = Instant::now();
        self.open_commits = self.open_commits.saturating_sub(1);

        let last = committed.ticket;
        while let Some((_, reply)) = self.replies.0.pop_front_if(|(ticket, _)| *ticket <= last) {
            reply(self.answer_for(&committed));
        }

        self.log.settle(committed.ticket, committed.result.is_ok());
        Some(committed)
    }

    /// The answer to a client whose change was in `committed`.
    fn answer_for(&self, committed: &Committed) -> Result<(), Refusal> {
        match &committed.result {
            Ok(_) => Ok(()),
            // A plan is confirmed only once. The journal is sound, and the client needs a new plan.
            Err(error @ StoreError::PlanUsed(_)) => {
                Err(refuse(RefusalKind::Stale, error.to_string()))
            }
            Err(error) if error.is_refusal() => Err(journal_refusal(error)),
            Err(error) => Err(self.failure(error)),
        }
    }

    /// Returns the intents of a durable commit, and lifts its barrier.
    ///
    /// # Errors
    /// Fails if the journal has failed, or has rejected a commit that passes were waiting for.
    pub(crate) fn complete(
        &mut self,
        committed: Committed,
    ) -> Result<Vec<Durable<Intent>>, StoreError> {
        let is_barrier = self.barrier == Some(committed.ticket);

        let intents = match committed.result {
            Ok(intents) => intents,
            // The store goes on after a refusal. The driver can too, unless later passes would build
            // on steps that the journal does not have.
            Err(error) if error.is_refusal() && !is_barrier => {
                tracing::error!(%error, "the journal refused a commit");
                Vec::new()
            }
            Err(error) => return Err(error),
        };

        self.settled.0 += 1;
        if is_barrier {
            self.barrier = None;
        }
        Ok(intents)
    }

    /// Takes the results that have arrived, for an owner that journals no intents.
    pub fn settle(&mut self) -> Result<(), StoreError> {
        while let Some(committed) = self.poll() {
            committed.result?;
            self.settled.0 += 1;
        }
        Ok(())
    }

    /// Sends `refusal` in place of every deferred reply.
    pub(crate) fn refuse_all(&mut self, refusal: &Refusal) {
        self.replies.refuse_all(refusal);
    }

    /// Answers every deferred reply for a driver that stops, because of `error` if there is one.
    pub(crate) fn abandon_replies(&mut self, error: Option<&StoreError>) {
        // After a refusal, the store goes on to write the later commits.
        let failure = error.filter(|error| !error.is_refusal()).map(|error| self.failure(error));
        self.replies.refuse_all(&failure.unwrap_or_else(stopped_in_doubt));
    }

    /// The answer to a change that was submitted to a store that has failed with `error`.
    fn failure(&self, error: &StoreError) -> Refusal {
        let refusal = journal_refusal(error);
        if !self.store.is_in_doubt() {
            return refusal;
        }

        // The commit was sent to another machine, so the next leader may still carry it out.
        let is_fenced = matches!(error, StoreError::Fenced { .. });
        let cause = if is_fenced { "the driver has lost the lead" } else { &refusal.message };
        // Released clients take `Unavailable` for an exiting driver, and would repeat the change.
        Refusal::outcome_unknown(RefusalKind::Busy, cause)
    }

    pub(crate) fn has_events_to_log(&self) -> bool {
        self.log.is_due()
    }

    /// Logs the events of the commits that have become durable.
    pub(crate) fn log_events(&mut self) {
        self.log.log();
    }
}

fn stopped_in_doubt() -> Refusal {
    Refusal::outcome_unknown(RefusalKind::Unavailable, "the driver has stopped")
}

/// The refusal for a request of which nothing was stored.
pub(crate) fn journal_refusal(error: &StoreError) -> Refusal {
    if let StoreError::Fenced { .. } = error {
        return refuse(RefusalKind::Forbidden, error.to_string());
    }
    refuse(RefusalKind::Journal, format!("the journal failed: {}", chain(error)))
}
