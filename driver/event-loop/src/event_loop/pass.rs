//! Runs passes and hands their results to the components. No other file starts a pass.
//!
//! ```text
//! begin_pass ─▶ Controller::decide ─▶ end_pass ─▶ submit_pass ─▶ journal
//! ```
//!
//! `run_pass` takes the whole path. `apply_facts` leaves out the decision, for a caller that only
//! needs the observed state to be current.
//!
//! A commit with intents opens a *barrier*, which lasts until that commit is durable. Callers must
//! start no pass behind a barrier. The intents come back from the journal in a later step, so
//! nothing here sends one. Inspections and probes need no intent, and start at once.

use checkpoint::store::{Commit, Ticket};
use driver_controller::Pass;
use driver_operations::rollback::Check;
use reconciler_core::{
    id::{GroupId, LogicalNodeId},
    time::Timestamp,
};

use super::state::EventLoop;
use crate::{
    inventory::collect::{notify_provider, watch_workloads},
    probes::schedule::ProbeTarget,
    supply,
};

impl EventLoop {
    /// Runs a full pass: applies the queued facts, decides, and submits the commit.
    pub(super) fn run_pass(&mut self) {
        let expiry = self.cx.controller.ledger().next_expiry(self.cx.controller.shape());
        if expiry.is_some_and(|at| at <= self.cx.now()) {
            // A queued listing may show that a job has ended in time.
            self.catch_up();
            if self.cx.journal.has_barrier() {
                tracing::debug!("not checking expiries yet: the last facts wait for the journal");
                return;
            }
        }

        if let Some(commit) = self.cx.controller.expire_groups(self.cx.now()) {
            self.cx.submit(commit);
            self.cx.facts.set_trigger("budget");
        }

        let mut pass = self.begin_pass();
        let limits = &self.cx.controller.shape().run_settings().limits;
        let permits = self.cx.dispatcher.available_permits_under(limits);
        self.cx.controller.decide(&mut pass, permits);
        self.end_pass(pass);
    }

    /// Applies and journals all queued facts without deciding anything.
    pub(super) fn apply_facts(&mut self) {
        // Each pass takes a bounded number of facts.
        loop {
            let pass = self.begin_pass();
            self.end_pass(pass);
            if self.cx.facts.is_empty() || self.cx.journal.has_barrier() {
                break;
            }
        }

        // The slots that changed still need a decision.
        let controller = &self.cx.controller;
        let has_undecided = controller.is_driving() && !controller.worklist().is_empty();
        self.cx.facts.set_pass_requested(has_undecided);

        self.answer_releases();
    }

    /// Brings the observed state up to date before it is used for a plan or a release. Does nothing
    /// while a barrier is open.
    pub fn catch_up(&mut self) {
        if !self.cx.facts.is_empty() && !self.cx.journal.has_barrier() {
            self.apply_facts();
        }
    }

    /// Answers the releases whose inspections have arrived.
    pub(super) fn answer_releases(&mut self) {
        if self.requests.has_ready_releases() && !self.cx.journal.has_barrier() {
            self.catch_up();
            self.requests.answer_ready_releases(&mut self.cx);
        }
    }

    /// Watches and probes the workloads of `slot`, unless the driver only observes.
    pub(super) fn supervise(&mut self, slot: &LogicalNodeId, now: Timestamp) {
        if self.cx.controller.is_driving() {
            self.probes.track(self.cx.controller.cluster(), slot, now);
            watch_workloads(&self.cx, slot);
        }
    }

    /// Advances the operations that were handed off for rollback.
    pub(super) fn advance_handoffs(&mut self) {
        if !self.cx.controller.is_driving() {
            return;
        }

        let groups: Vec<GroupId> = self.cx.controller.operations().handed_over().cloned().collect();
        for group in groups {
            for (slot, attempt) in self.cx.controller.begin_handoff(&group) {
                self.inventory.inspect(&self.cx, &slot, attempt);
            }

            let controller = &self.cx.controller;
            if !controller.operations().is_handoff_ready(controller.cluster(), &group) {
                tracing::trace!(%group, "not rolling back: the handoff is not ready");
                continue;
            }

            // The inspections must be applied first, which an open barrier prevents.
            self.catch_up();
            if self.cx.journal.has_barrier() {
                tracing::trace!(%group, "not rolling back: the handoff waits for the journal");
                continue;
            }

            match self.cx.controller.roll_back_handoff(&group, self.cx.now()) {
                Ok(commit) => {
                    self.cx.submit(commit);
                    self.cx.facts.set_trigger("handover");
                    self.cx.facts.request_pass();
                    self.publish();
                }
                Err(Some(hold)) => self.cx.facts.push(*hold),
                Err(None) => tracing::trace!(%group, "not rolling back: the group is on hold"),
            }
        }
    }

    /// Folds the queued facts, or as many as one pass takes.
    fn begin_pass(&mut self) -> Pass {
        // The process may have been suspended since the step began.
        let now = self.last_run.check(&mut self.cx, &mut self.agents, &mut self.probes);

        for (id, fact) in self.cx.facts.take_resource_facts() {
            self.cx.controller.fold_resource(&id, fact, now);
        }

        let facts = self.cx.facts.take();
        let trigger = self.cx.facts.take_trigger();
        self.cx.controller.apply_facts(facts, trigger, now)
    }

    /// Submits the commit of `pass`, and starts the work that it leaves to the event loop.
    fn end_pass(&mut self, pass: Pass) {
        let output = self.cx.controller.finish_pass(pass);
        let ticket = output.commit.map(|commit| self.submit_pass(commit));

        // A listing can change the price of orphans and nothing else.
        if ticket.is_none() && self.cx.controller.update_ledger(output.now) {
            self.cx.submit(Commit { at: output.now, ..Commit::default() });
        }
        self.agents.note_pass(&mut self.cx, ticket);

        // The failure is submitted before its rollback, so a driver that crashes in between leaves
        // the rollback to the next one.
        let mut has_rolled_back = false;
        if !output.failed_updates.is_empty() {
            match self.cx.controller.roll_back_updates(&output.failed_updates, self.cx.now()) {
                Ok(commit) => {
                    self.cx.submit(commit);
                    has_rolled_back = true;
                }
                // A group that cannot be rolled back is put on hold instead.
                Err(holds) => holds.into_iter().for_each(|hold| self.cx.facts.push(hold)),
            }
        } else if let Some(commit) = self.cx.controller.follow_probations(self.cx.now()) {
            // Of the steps of a probation, only a rollback changes the shape.
            has_rolled_back = commit.shape.is_some();
            self.cx.submit(commit);
        }

        for (slot, attempt) in &output.inspections {
            self.inventory.inspect(&self.cx, slot, *attempt);
        }
        for (check, images) in output.image_checks {
            supply::start_check(&self.cx, &check, images);
        }
        for id in &output.resource_inspections {
            self.resources.inspect(&self.cx, id);
        }

        // A rollback ends only once the nodes that it has restored pass these checks.
        for Check { slot, attempt, probe } in self.cx.controller.take_checks() {
            if let Some(kind) = probe {
                let target = ProbeTarget { slot, attempt, kind };
                self.probes.run_probe(&mut self.cx, &self.agents, target);
            } else {
                self.inventory.inspect(&self.cx, &slot, attempt);
            }
        }

        for slot in &output.changed {
            notify_provider(&self.cx, slot);
            self.cx.controller.cluster.count_crash(slot, output.now);
            self.supervise(slot, output.now);
            self.agents.retry_waiting(&mut self.cx, slot);
        }
        for (slot, attempt, kind) in output.probes {
            self.probes.run_for_proof(&ProbeTarget { slot, attempt, kind });
        }

        // A node takes one step in each pass, and no message may come to start the next.
        self.cx.facts.set_pass_requested(output.again || has_rolled_back);
        if output.again {
            self.cx.facts.set_trigger("next step");
        }

        self.inventory.after_pass(&self.cx);
        if let Some(commit) = self.cx.controller.clean_up_orphans(self.cx.now()) {
            self.cx.submit(commit);
            self.cx.facts.request_pass();
        }

        // A rollback has ended, so an edit of the file that it blocked may be accepted now.
        if self.cx.controller.take_unblocked() {
            self.reload.request();
        }
        self.publisher.mark_stale();
    }

    /// Submits the commit of a pass, and opens a barrier if the next pass must wait for it.
    fn submit_pass(&mut self, commit: Commit) -> Ticket {
        // A verified rollback is closed only once that checkpoint is durable.
        let blocks = !commit.intents.is_empty()
            || self.cx.controller.has_resource_intents()
            || self.cx.controller.operations().any_verified();

        let ticket = self.cx.submit(commit);
        self.cx.journal.set_barrier(blocks.then_some(ticket));

        self.agents.acknowledge_exits(&mut self.cx, ticket);
        self.pacer.note_commit();
        ticket
    }
}
