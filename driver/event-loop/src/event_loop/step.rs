//! One step of the event loop, and the sleep until the next one.
//!
//! The loop alternates between [`EventLoop::woken`], which sleeps, and [`EventLoop::step`], which
//! never waits. A step:
//!
//! 1. routes every message in the inbox, which mostly queues facts (`route.rs`);
//! 2. takes the journal's results, and dispatches the intents that have become durable;
//! 3. runs the passes that are due (`pass.rs`);
//! 4. starts one sync for all of its commits, and publishes a snapshot.
//!
//! No pass decides before the providers have been listed once, while the journal cannot be written,
//! or while the intents of the last pass wait for the journal.
//!
//! A step checks every component, whatever woke it, so an early wake-up is harmless. A component
//! with a timer must be listed in `wake_at`, or it runs up to `MAX_SLEEP` late.

use std::time::Duration;

use driver_mailbox::message::{Message, StopReason};
use driver_protocol::RefusalCode;
use reconciler_core::{durable::Durable, effect::Intent, time::Timestamp};
use tokio::time::Instant;

use super::{run::DriveError, state::EventLoop};
use crate::{journal_pause, preparations::Preparations, requests::queue::Waiter};

/// The longest sleep. A jump of the clock is noticed within this time.
const MAX_SLEEP: Duration = Duration::from_secs(5);
/// Until a deadline is this near, the loop sleeps only halfway to it, because a pause of the
/// process is noticed only if it outlasts the sleep.
const NEAR_DEADLINE: Duration = Duration::from_secs(1);

impl EventLoop {
    /// Lists every provider and publishes the journaled state.
    pub fn begin(&mut self) {
        // A driver without a file to watch belongs to a command, which must report the failure.
        if self.reload.files().is_some() {
            self.cx.journal.keep_trying();
        }

        Preparations::poll(&mut self.cx);
        self.inventory.list_all(&self.cx);
        crate::supply::check_at_start(&self.cx);
        self.resources.poll(&self.cx);
        self.publish();
    }

    /// Waits for a message. Returns `None` if a timer expires first.
    ///
    /// # Cancel safety
    /// Dropping the future loses no message.
    pub async fn woken(&mut self) -> Option<Message> {
        let until = self.wake_at();
        self.last_run.sleeps_until(until);

        tokio::select! {
            biased;
            message = self.inbox.recv() => Some(message.unwrap_or(Message::Stop(StopReason::Done))),
            () = tokio::time::sleep_until(until) => None,
        }
    }

    /// Does everything that can be done without waiting.
    ///
    /// # Errors
    /// Fails if the journal does.
    pub fn step(&mut self, message: Option<Message>) -> Result<(), DriveError> {
        // A suspend or an outage of the journal extends the deadlines, before any is checked.
        self.last_run.check(&mut self.cx, &mut self.agents, &mut self.probes);
        if self.pause.poll(&mut self.cx) {
            self.publisher.mark_stale();
        }
        self.inventory.follow_sites(&mut self.cx);

        // Take all messages first, so that one pass and one sync serve a whole burst.
        if let Some(message) = message {
            self.handle_message(message);
        }
        while let Ok(message) = self.inbox.try_recv() {
            self.handle_message(message);
        }

        self.poll_journal()?;
        self.poll_store();

        // Observations that cannot be folded would pile up for as long as a pause lasts.
        let may_observe = !self.is_paused() || self.cx.journal.has_room();
        if may_observe {
            self.inventory.list_due(&self.cx);
        }

        if self.shutdown.poll(&mut self.cx) {
            self.stop = Some(StopReason::Terminated);
        }
        self.fold_work();

        // The journal's records may be out of date until the first listings have arrived.
        if !self.first_round_over() {
            tracing::trace!("not deciding: the first listings have not arrived");
        } else if self.is_paused() {
            tracing::trace!(may_observe, "not deciding: the journal cannot be written");
            self.run_paused();
        } else {
            self.run_due_work();
        }

        if may_observe {
            self.inventory.list_after_removals(&self.cx);
            self.resources.poll(&self.cx);
        }
        self.poll_problems();

        // One sync covers all commits of this step. Start it before the snapshot is built.
        self.cx.journal.flush();

        // `publish` calls `start_work` too, so the work starts in either case.
        let is_stale = self.publisher.take_due(self.is_in_progress(), self.first_round_over());
        if is_stale || self.start_work() {
            self.publish();
        }
        Ok(())
    }

    /// Takes the results of commits, and dispatches the intents that they have made durable.
    pub(super) fn poll_journal(&mut self) -> Result<(), DriveError> {
        while let Some(committed) = self.cx.journal.poll() {
            for feature in self.cx.features.all().iter() {
                feature.committed(&mut self.cx, &committed);
            }
            self.agents.note_commit_result(
                &mut self.cx,
                committed.ticket,
                committed.result.is_ok(),
            );

            for intent in self.cx.journal.complete(committed).map_err(DriveError::Journal)? {
                self.dispatch(intent);
            }
            for intent in self.cx.journal.take_resource_intents() {
                self.resources.dispatch(&self.cx, intent);
            }
        }

        // An effect that waits at the dispatcher's gate frees its permit without a report, so
        // nothing else would start a pass for the slots that need one.
        if self.cx.dispatcher.take_freed_permit() && !self.cx.controller.worklist().is_empty() {
            self.cx.facts.request_pass();
        }
        Ok(())
    }

    /// Dispatches `intent`, unless a feature keeps it back.
    fn dispatch(&mut self, mut intent: Durable<Intent>) {
        for feature in self.cx.features.all().iter() {
            let Some(admitted) = feature.admit(&mut self.cx, intent) else {
                tracing::debug!("not dispatching an intent yet: a feature keeps it back");
                return;
            };
            intent = admitted;
        }

        self.cx.dispatcher.dispatch(intent);
    }

    /// Answers the requests that would wait for an etcd that stores nothing.
    fn poll_store(&mut self) {
        if self.store.poll(&self.cx) {
            self.publisher.mark_stale();
        }

        let Some(mut refusal) = self.store.refusal() else { return };

        // Queued requests need a pass, and none runs until etcd lifts the barrier.
        if self.cx.journal.has_barrier() {
            self.requests.refuse_all(&refusal);
        }

        // These changes are already submitted, so a plain refusal could turn out to be false.
        refusal.message.push_str("; the change still takes effect if etcd recovers in time");
        self.cx.journal.refuse_all(&refusal.with_code(RefusalCode::OutcomeUnknown));
    }

    /// Answers requests, and keeps the status and the tables of proxies current. Decides nothing.
    fn run_paused(&mut self) {
        for request in self.requests.take_postponed() {
            self.handle_request(request);
        }

        if self.cx.journal.has_room() {
            self.probes.expire_agent_probes(&mut self.cx, Instant::now());
            if self.cx.controller.is_driving() {
                self.probes.run_due(&mut self.cx, &self.agents);
            }
            self.catch_up();
        }

        // Ask again: the commits of `catch_up` may have used up the room.
        if self.cx.journal.has_room() {
            self.answer_ready_plans();
        } else if let Some(outage) = self.pause.outage() {
            self.requests.refuse_all(&outage.refusal());
        }

        // The journal's thread repeats these commits, so their clients learn of a delay.
        if let Some(outage) = self.pause.outage() {
            self.cx.journal.refuse_all(&outage.delay());
        }
    }

    /// Polls the components that can cause a pass, runs the passes, and answers what waited for them.
    fn run_due_work(&mut self) {
        if self.reload.poll(&mut self.cx) {
            if let Some(edit) = self.reload.take_unobserved() {
                self.observe_for(Waiter::File(edit.into()));
            }
            self.publish();
        }

        for request in self.requests.take_postponed() {
            self.handle_request(request);
        }

        self.gpus.poll(&mut self.cx);
        if self.autoscaler.poll(&mut self.cx) {
            self.publisher.mark_stale();
        }
        if self.one_offs.poll(&mut self.cx) {
            self.publisher.mark_stale();
        }

        // A driver may only observe until a plan is confirmed, so it takes over here and not in
        // `begin`.
        let is_driving = self.cx.controller.is_driving();
        if is_driving && !self.adopted {
            self.adopted = true;
            for feature in self.cx.features.all().iter() {
                feature.take_over(self);
            }
            self.adopt_workloads();
            self.publisher.mark_stale();
        }

        let now = Instant::now();
        self.agents.poll(&mut self.cx, now);
        self.probes.expire_agent_probes(&mut self.cx, now);
        self.agents.report_lost(&mut self.cx, now);

        if is_driving {
            // An audit decides every slot, in case the worklist has missed one.
            if self.pacer.take_audit() {
                self.cx.facts.set_trigger("audit");
                self.cx.controller.mark_all();
            }
            self.log_sweep.poll(self.cx.controller.shape().run_settings().retention, now);
        }

        // Nodes whose dependencies stop with the machine must not be judged for that.
        if is_driving && !self.shutdown.has_begun() {
            self.probes.run_due(&mut self.cx, &self.agents);
        }

        while self.may_pass() && self.has_work() {
            self.run_pass();
            self.answer_releases();

            // The next pass must not give a new attempt its GPU by an old reading.
            self.gpus.poll(&mut self.cx);

            // A new request must not wait for the rest of a burst.
            if !self.inbox.is_empty() {
                break;
            }
        }

        self.answer_releases();
        self.advance_handoffs();
        for feature in self.cx.features.all().iter() {
            feature.advance(&mut self.cx);
        }
        self.answer_ready_plans();
    }

    /// Continues the changes whose listings and inspections have arrived.
    ///
    /// A plan needs those folded, which a barrier prevents. `catch_up` can open one, so each half
    /// checks for it.
    fn answer_ready_plans(&mut self) {
        if !self.cx.journal.has_barrier() && self.requests.has_listed_plans(&self.inventory) {
            self.catch_up();
            self.requests.advance_plans(&self.cx, &mut self.inventory);
        }

        if self.cx.journal.has_barrier() || !self.requests.has_plans() {
            return;
        }
        for waiter in self.requests.take_ready_plans() {
            self.resume(waiter);
        }

        // The snapshot says whether any plan waits.
        if !self.requests.has_plans() {
            self.publisher.mark_stale();
        }
    }

    /// Starts to supervise the workloads that an earlier driver left running.
    fn adopt_workloads(&mut self) {
        let now = self.cx.now();
        self.cx.controller.cluster.watch_from(now);

        let groups = self.cx.controller.cluster().groups();
        let records: Vec<_> = groups.flat_map(|(_, group)| group.records().cloned()).collect();
        for record in records {
            self.agents.await_reconnect(&record);
            self.supervise(&record.slot, now);
        }

        self.inventory.inspect_missing(&self.cx);
    }

    fn earliest_pass(&self) -> Instant {
        self.pacer.earliest_pass(self.cx.dispatcher.in_flight())
    }

    /// True unless passes wait for the journal, the agent listener or the pacer.
    fn may_pass(&self) -> bool {
        // The last pass must be durable before another one builds on its steps. A node that started
        // before the listener would get no address or token for its agent.
        if self.cx.journal.has_barrier() || self.agents.listener_starting_until().is_some() {
            tracing::trace!("passes wait for the journal or the agent listener");
            return false;
        }

        Instant::now() >= self.earliest_pass()
    }

    fn has_work(&self) -> bool {
        self.changes_due_at().is_some_and(|at| at <= Instant::now())
            || self.next_deadline().is_some_and(|at| at <= self.cx.now())
    }

    /// False if the driver only observes, or its machine is shutting down.
    fn acts_on_timers(&self) -> bool {
        self.cx.controller.is_driving() && !self.shutdown.has_begun()
    }

    /// The controller's next deadline, if the driver would act on it.
    fn next_deadline(&self) -> Option<Timestamp> {
        if !self.acts_on_timers() {
            return None;
        }

        let controller = &self.cx.controller;
        controller.next_due().into_iter().chain(controller.run_due()).min()
    }

    /// When to run the pass for queued facts, changed slots or a request for a pass.
    fn changes_due_at(&self) -> Option<Instant> {
        if self.cx.controller.cluster().has_dirty() || self.cx.facts.is_pass_requested() {
            return Some(self.earliest_pass());
        }
        self.cx.facts.due().map(|at| at.max(self.earliest_pass()))
    }

    /// When to wake up if no message arrives.
    ///
    /// The timers of passes are left out while no pass can run. They would stay expired, and make the
    /// loop spin.
    fn wake_at(&self) -> Instant {
        if self.is_paused() {
            return Instant::now() + journal_pause::CHECK_PERIOD;
        }

        let audit = self.cx.controller.is_driving().then(|| self.pacer.audit_at());
        let at = earliest(Instant::now() + MAX_SLEEP, &[audit, self.shutdown.next_at()]);
        let at = earliest(at, &[self.inventory.next_at(), self.resources.next_at()]);
        let at = earliest(at, &[self.work.next_at(), self.cx.work.preparations.next_check()]);
        let at = earliest(at, &[self.problems.next_at()]);

        // Both waits end with a message, which wakes the loop.
        if self.cx.journal.has_barrier() || !self.first_round_over() {
            return at;
        }

        let at = earliest(at, &[self.reload.reread_at(), self.reload.window_opens(self.cx.now())]);
        let at = earliest(at, &[self.agents.next_at(), self.probes.next_timeout()]);

        // No pass runs until the listener has started, or this time is up.
        if let Some(until) = self.agents.listener_starting_until() {
            return at.min(until);
        }

        let probe = if self.acts_on_timers() { self.probes.next_at() } else { None };
        let deadline = self.next_deadline().map(|deadline| self.wake_before(deadline));
        earliest(at, &[self.changes_due_at(), probe, deadline])
    }

    /// When to wake up on the way to `deadline`; see [`NEAR_DEADLINE`].
    fn wake_before(&self, deadline: Timestamp) -> Instant {
        let remaining = Duration::from_millis(deadline.since(self.cx.now()).get());
        let sleep = remaining.min(NEAR_DEADLINE.max(remaining / 2));
        (Instant::now() + sleep).max(self.earliest_pass())
    }
}

/// The earliest of `at` and the `timers` that are set.
fn earliest(at: Instant, timers: &[Option<Instant>]) -> Instant {
    timers.iter().flatten().copied().fold(at, Instant::min)
}
