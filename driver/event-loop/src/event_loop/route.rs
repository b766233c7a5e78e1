//! Routes each message to the component that handles it.
//!
//! A report about a node becomes a fact in the queue, here or in the inventory or the probes. The
//! next pass folds it, so the order of reports is kept and none of them causes a decision directly.
//!
//! A client's request goes through up to three stages, and may wait after each of the first two:
//!
//! ```text
//! handle_request ─▶ refresh_for ─▶ observe_for ─▶ resume ─▶ answer
//!                   (backends)     (providers)
//! ```
//!
//! No handler waits. One that needs I/O starts it, and a later message or step continues the request.

use std::{collections::BTreeSet, time::Duration};

use driver_controller::clock::millis;
use driver_mailbox::message::{Checked, DeferredApply, Message, Request, Responder};
use driver_planner::plan::prerequisites::Checks;
use driver_protocol::{
    Accepted, Change,
    requester::{Consent, Requester},
};
use executor_dispatch::Report;
use executor_plugin::{Exit, SessionObservation};
use reconciler_core::{fold::Fact, id::GroupId, observed::LoadReading, tree::CollectTree as _};
use tokio::time::Instant;

use super::state::EventLoop;
use crate::{
    preparations::Preparations,
    requests::{handlers, queue::Waiter, refresh::Refresh},
};

/// A confirmation relies on a listing of this age, such as the one for its plan with `--yes`.
const RECENT: Duration = Duration::from_secs(1);

impl EventLoop {
    pub(super) fn handle_message(&mut self, message: Message) {
        match message {
            Message::Report(report) => self.handle_report(report),
            Message::Agent(event) => {
                if let Some(event) = self.agents.handle_agent_event(&mut self.cx, event) {
                    self.probes.handle_agent_event(&mut self.cx, event);
                }
            }
            Message::Resource(id, fact) => {
                self.requests.note_resource(&id);
                self.resources.handle_result(&mut self.cx, id, fact);
            }
            Message::ResourceSuspect(id) => self.resources.handle_watch(&id),
            // Every step polls the journal and the runner.
            Message::Committed | Message::Work => {}
            Message::FileChanged => self.reload.request(),
            Message::Request(request) if self.first_round_over() => {
                self.handle_request(request);
            }
            // An answer from the journal's records alone could be out of date.
            Message::Request(request) => {
                tracing::debug!("postponing a request until the first listings have arrived");
                self.requests.postpone(request);
            }
            Message::Refreshed(request) => self.observe_for(Waiter::Client(request)),
            Message::Surveyed(found, request) => {
                self.gpus.handle_result(&mut self.cx, found);
                if let Some(request) = request {
                    self.refresh_for(request);
                }
            }
            Message::Checked(checked) => self.handle_checked(*checked),
            Message::Verified(occasion, verdicts) => {
                crate::supply::handle_verdicts(&mut self.cx, occasion, &verdicts);
                self.publisher.mark_stale();
            }
            Message::Warnings(provider, warnings) => {
                self.inventory.set_warnings(provider, warnings);
                self.publisher.mark_stale();
            }
            Message::Space(space) => {
                self.store.handle_space(&mut self.cx, space);
                self.publisher.mark_stale();
            }
            Message::Load(group, reading) => self.handle_load(group, reading),
            Message::Unattended => self.one_offs.note_departure(),
            Message::News => {
                for feature in self.cx.features.all().iter() {
                    feature.take_news(&mut self.cx);
                }
                self.publisher.mark_stale();
            }
            Message::Stop(reason) => self.stop = Some(reason),
            Message::Shutdown => self.shutdown.begin(&mut self.cx),
        }
    }

    /// Handles a message during shutdown. Reports still count, and requests are queued to be
    /// refused.
    pub(super) fn handle_while_stopping(&mut self, message: Message) {
        match message {
            Message::Report(report) => self.handle_report(report),
            Message::Resource(id, fact) => self.resources.handle_result(&mut self.cx, id, fact),
            Message::Request(request)
            | Message::Refreshed(request)
            | Message::Surveyed(_, Some(request)) => {
                self.requests.postpone(request);
            }
            Message::Checked(checked) => {
                if let DeferredApply::Apply { change, consent, source, answer } = checked.then {
                    self.requests.postpone(Request::Apply { change, consent, source, answer });
                }
            }
            Message::Verified(..) => self.handle_message(message),
            // An agent repeats to the next driver whatever this one did not journal.
            Message::Agent(_)
            | Message::ResourceSuspect(_)
            | Message::Surveyed(_, None)
            | Message::Committed
            | Message::Work
            | Message::FileChanged
            | Message::Warnings(..)
            | Message::Space(_)
            | Message::Unattended
            | Message::Load(..)
            | Message::News
            | Message::Shutdown
            | Message::Stop(_) => {}
        }
    }

    fn handle_load(&mut self, group: GroupId, reading: LoadReading) {
        if self.autoscaler.handle_reading(&mut self.cx, group, reading) {
            self.publisher.mark_stale();
        }
    }

    /// Turns a report from the dispatcher into a fact.
    fn handle_report(&mut self, report: Report) {
        let cx = &mut self.cx;
        match report {
            Report::Effect(report) => {
                cx.controller.add_notices(cx.dispatcher.take_notices());
                cx.facts.set_trigger("effect");
                cx.facts.push(Fact::Reported(report));
            }
            Report::Session { slot, attempt, session, observation } => {
                let SessionObservation { seq, stage, line } = observation;
                if let Some(line) = line {
                    tracing::info!(%slot, ?stage, "{line}");
                }

                // Progress changes no decision, so it can wait to share a pass.
                cx.facts.push_batched(Fact::Session { slot, attempt, session, seq, stage });
            }
            Report::Listed { provider, listing, visibility } => {
                if self.inventory.handle_listing(cx, provider, listing, millis(visibility)) {
                    self.reload.note_listing(cx.controller.providers().backends());
                }
            }
            Report::Looked { provider: _, slot, attempt, look } => {
                // Plans, handoffs and rollbacks may wait for this, even if it changes no record.
                let target = (slot, attempt);
                self.requests.note_inspection(&target);
                if cx.controller.note_inspection(&target, &look, cx.now()) {
                    cx.facts.request_pass();
                }

                self.inventory.handle_inspection(cx, target, look);
            }
            Report::Probed { slot, attempt, session, kind, probe, answer } => {
                self.probes.handle_result(cx, slot, attempt, session, kind, probe, answer);
            }
            Report::Said { slot, attempt, session, tail } => {
                cx.facts.push(Fact::Said { slot, attempt, session, tail });
            }
            Report::Exited { slot, attempt, workload, exit: Exit { status, tail } } => {
                cx.facts.set_trigger("exit");
                cx.facts.push(Fact::Exited { slot, attempt, workload, status, tail });
            }
        }
    }

    /// Starts on a request. One that writes is refused if its commit could not be stored now.
    pub(super) fn handle_request(&mut self, request: Request) {
        if request.writes() {
            if let Some(outage) = self.pause.outage() {
                tracing::debug!("refusing a request: the journal cannot be written");
                return request.refuse(&outage.refusal());
            }

            if let Some(mut refusal) = self.store.refusal() {
                tracing::debug!("refusing a request: etcd stores no commits");
                refusal.message.push_str("; nothing was changed");
                return request.refuse(&refusal);
            }
        }

        // A request that waits for a survey of GPUs comes back in `Message::Surveyed`.
        if let Some(request) = self.gpus.before(&self.cx, request) {
            self.refresh_for(request);
        }
    }

    /// Passes `request` on, unless it waits for its backends. It then comes back in
    /// `Message::Refreshed`.
    fn refresh_for(&mut self, request: Request) {
        if let Some(request) = handlers::refresh_backends(&self.cx, request) {
            self.observe_for(Waiter::Client(request));
        }
    }

    /// Starts the inspections and listings that a change needs, and answers it if there are none.
    pub(super) fn observe_for(&mut self, waiter: Waiter) {
        let Some(change) = waiter.change() else { return self.resume(waiter) };

        let is_driving = self.cx.controller.is_driving();
        let is_confirmation = !matches!(waiter, Waiter::Client(Request::Plan(..)));
        self.catch_up();

        let attempts = self.cx.controller.state().recovery_inspections(&change.edit);
        for (slot, attempt) in &attempts {
            self.inventory.inspect(&self.cx, slot, *attempt);
        }
        let mut inspections: BTreeSet<_> = attempts.into_iter().collect_tree();
        if !is_driving {
            // A plan that was made without a driver includes the inspections that follow the
            // listings. Its hash matches only if this plan does too.
            inspections.extend(self.inventory.inspecting().cloned());
        }

        // A mere plan is no reason to begin contacting a provider.
        if is_confirmation {
            let needed = self.cx.controller.state().providers_to_list(change);
            self.inventory.list_standby_if(&self.cx.controller, |name| needed.contains(name));
        }

        // On an old listing, a plan could rent a second machine or destroy the last live one.
        // A driver that only observes has just listed its providers.
        let now = Instant::now();
        let age = if is_confirmation || !is_driving { RECENT } else { Duration::ZERO };
        let since = now.checked_sub(age).unwrap_or(now);
        let refresh = Refresh::begin(&self.cx, &mut self.inventory, change, since);

        let resources = self.resources.inspect_before_plan(&self.cx);
        match self.requests.push_plan(waiter, inspections, resources, refresh) {
            Some(waiter) => self.resume(waiter),
            None => self.publisher.mark_stale(),
        }
    }

    /// Continues with a change that has its observations.
    pub(super) fn resume(&mut self, waiter: Waiter) {
        match waiter {
            Waiter::Client(request) => self.answer(request),
            Waiter::File(change) => {
                self.catch_up();
                self.reload.handle_observed(&mut self.cx, &change.edit);
                self.publish();
            }
        }
    }

    /// Answers a request that waits for no more observations.
    fn answer(&mut self, request: Request) {
        match request {
            Request::Plan(change, responder) => {
                self.catch_up();
                handlers::plan(&self.cx, &change, responder);
            }
            Request::Apply { change, consent, source, answer } => {
                self.apply((change, consent, source), Checks::default(), answer);
            }
            Request::Release { subject, confirm, answer } => {
                self.requests.push_release(
                    &self.cx,
                    &mut self.inventory,
                    &subject,
                    confirm,
                    answer,
                );
                self.answer_releases();
            }
            Request::Output(slot, responder) => {
                drop(responder.send(self.agents.output(&self.cx, &slot)));
            }
            Request::Record { subject, kind, text, answer } => {
                let commit = self.cx.controller.record_alone(subject, kind, &text, self.cx.now());
                let ticket = self.cx.submit(commit);
                self.cx.journal.defer_permit(ticket, answer);
                self.publisher.mark_stale();
            }
            Request::OneOff { of, who, client, answer } => {
                self.catch_up();
                self.one_offs.begin(&mut self.cx, (&of, &who), client, answer);
                self.publish();
            }
            Request::KeepMachine(..) | Request::Doctor(..) | Request::Data(..) => {
                self.ask_features(request);
            }
            // A hanging journal must look like a hanging driver to the watchdog. A restart does not
            // help with etcd, or with a journal that reports errors.
            Request::Ping(_)
                if self.cx.journal.has_barrier() && !self.store.is_etcd() && !self.is_paused() =>
            {
                tracing::trace!("postponing a ping until the last commit is durable");
                self.requests.postpone(request);
            }
            Request::Ping(responder) => drop(responder.send(Ok(()))),
        }
    }

    /// Offers `request` to one feature after the other.
    fn ask_features(&mut self, mut request: Request) {
        for feature in self.cx.features.all().iter() {
            let Some(unanswered) = feature.answer(self, request) else { return };
            request = unanswered;
        }

        tracing::error!("no feature answers a request");
    }

    /// Continues a confirmation that waited for images, secrets or its machines.
    fn handle_checked(&mut self, checked: Checked) {
        // The migration of the last release may have begun during the setup, and this change would
        // end it. Only the current state shows that.
        if checked.release.is_some() {
            self.catch_up();
        }
        let Some(Checked { then, mut result, release }) =
            Preparations::await_turn(&mut self.cx, checked)
        else {
            tracing::debug!("not applying a prepared change yet: a migration is running");
            return;
        };

        if let Some(release) = release {
            result = Preparations::resume(&self.cx, release, result);
        }
        if let Err(refusal) = &result {
            Preparations::end(&mut self.cx, release, Some(&refusal.message));
        }

        match (then, result) {
            (DeferredApply::Apply { answer, .. }, Err(refusal)) => {
                // The client may ask for the history next.
                self.publish();
                drop(answer.send(Err(refusal)));
            }
            // The client disconnected during the image pull, so do not apply its change.
            (DeferredApply::Apply { answer, .. }, Ok(_)) if answer.is_closed() => {
                tracing::debug!("not applying a change: its client has disconnected");
                Preparations::end(&mut self.cx, release, None);
            }
            (DeferredApply::Apply { change, consent, source, answer }, Ok(checks)) => {
                self.apply((change, consent, source), checks, answer);
            }
            (DeferredApply::File(edit), result) => {
                self.reload.handle_checked(&mut self.cx, &edit, result, release);
                self.publish();
            }
        }
    }

    /// Confirms a change, or starts the checks that it needs first.
    fn apply(
        &mut self,
        change: (Change, Consent, Requester),
        checks: Checks,
        responder: Responder<Accepted>,
    ) {
        // The pause may have begun since `handle_request` let the change through.
        if let Some(outage) = self.pause.outage() {
            tracing::debug!("refusing a change: the journal cannot be written");
            let release = Preparations::release_of(&self.cx, &checks);
            Preparations::end(&mut self.cx, release, Some(&outage.refusal().message));
            return drop(responder.send(Err(outage.refusal())));
        }

        self.catch_up();
        if let Some(edit) = handlers::apply(&mut self.cx, change, checks, responder) {
            self.reload.note_confirmed(&edit);
            self.publish();
        }
    }
}
