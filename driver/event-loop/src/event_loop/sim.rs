//! Access for the simulator, which steps the event loop itself and checks its state.

use std::{collections::BTreeSet, sync::Arc};

use driver_controller::{Controller, snapshot::published::Snapshot};
use driver_mailbox::message::StopReason;
use executor_plugin::ResourceHandler;
use reconciler_core::{id::RevisionDigest, observed::conditions::ConditionFact, time::Timestamp};

use super::state::EventLoop;
use crate::context::Context;

impl EventLoop {
    /// Replaces the proxies of services, which are processes. Call it before the first step.
    pub fn set_service_handler(&mut self, handler: Arc<dyn ResourceHandler>) {
        self.resources.set_service_handler(handler);
    }

    /// The reason that the saved file was refused, as `status` shows it.
    pub fn file_problem(&self) -> Option<&str> {
        self.reload.problem()
    }

    pub const fn controller(&self) -> &Controller {
        &self.cx.controller
    }

    /// Replaces the search for missing code, which needs files.
    pub fn set_missing_code(&mut self, revisions: BTreeSet<RevisionDigest>) {
        self.cx.controller.fold_condition(ConditionFact::MissingCode(revisions));
    }

    pub fn now(&self) -> Timestamp {
        self.cx.now()
    }

    pub const fn stop_reason(&self) -> Option<StopReason> {
        self.stop
    }

    /// The cause of the next pass.
    pub const fn trigger(&self) -> &'static str {
        self.cx.facts.trigger()
    }

    pub const fn has_open_commits(&self) -> bool {
        !self.cx.journal.is_idle()
    }

    /// True if no slot, effect, commit or fact is outstanding.
    pub fn is_idle(&self) -> bool {
        let Context { controller, dispatcher, journal, facts, .. } = &self.cx;
        controller.worklist().is_empty()
            && dispatcher.in_flight() == 0
            && !self.resources.is_busy()
            && journal.is_idle()
            && facts.is_empty()
    }

    pub fn log_events(&mut self) {
        self.cx.journal.log_events();
    }

    /// A snapshot at `now` that counts as having work in progress.
    pub fn snapshot(&self, now: Timestamp) -> Snapshot {
        let mut snapshot = Snapshot::live(&self.cx.controller, self.publisher.driver(), now);
        snapshot.observed = self.first_round_over();
        snapshot.verifying |= self.reload.is_checking();
        snapshot
    }
}
