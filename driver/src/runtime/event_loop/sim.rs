//! Access for the simulator, which steps the event loop itself and checks its state.

use reconciler_core::time::Timestamp;
use tokio::sync::mpsc;

use super::state::EventLoop;
use crate::{
    controller::Controller,
    mailbox::message::{Message, StopReason},
    runtime::context::Context,
    snapshot::published::Snapshot,
};

impl EventLoop {
    pub(crate) const fn controller(&self) -> &Controller {
        &self.cx.controller
    }

    pub(crate) fn mailbox(&self) -> mpsc::UnboundedSender<Message> {
        self.cx.mailbox.clone()
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.cx.now()
    }

    pub(crate) const fn stop_reason(&self) -> Option<StopReason> {
        self.stop
    }

    /// The cause of the next pass.
    pub(crate) const fn trigger(&self) -> &'static str {
        self.cx.facts.trigger()
    }

    pub(crate) const fn has_open_commits(&self) -> bool {
        !self.cx.journal.is_idle()
    }

    /// True if no slot, effect, commit or fact is outstanding.
    pub(crate) fn is_idle(&self) -> bool {
        let Context { controller, dispatcher, journal, facts, .. } = &self.cx;
        controller.worklist().is_empty()
            && dispatcher.in_flight() == 0
            && !self.resources.is_busy()
            && journal.is_idle()
            && facts.is_empty()
    }

    pub(crate) fn log_events(&mut self) {
        self.cx.journal.log_events();
    }

    /// A snapshot at `now` that counts as having work in progress.
    pub(crate) fn snapshot(&self, now: Timestamp) -> Snapshot {
        let mut snapshot = Snapshot::live(&self.cx.controller, self.publisher.driver(), now);
        snapshot.observed = self.first_round_over();
        snapshot.verifying |= self.reload.is_checking();
        snapshot
    }
}
