//! The services that the components of the event loop share.

use checkpoint::store::{Commit, Ticket};
use executor::dispatch::Dispatcher;
use reconciler_core::time::Timestamp;
use tokio::sync::mpsc;

use super::{fact_queue::FactQueue, journal_writer::JournalWriter};
use crate::{controller::Controller, mailbox::message::Message, util::clock::Clock};

/// Passed to a component that needs to read the state, start I/O, journal or report a fact.
pub(crate) struct Context {
    pub(crate) controller: Controller,
    pub(crate) dispatcher: Dispatcher,
    pub(crate) journal: JournalWriter,
    pub(crate) facts: FactQueue,
    /// Lets background work send its result to the event loop.
    pub(crate) mailbox: mpsc::UnboundedSender<Message>,
    pub(crate) clock: Clock,
}

impl Context {
    pub(crate) fn now(&self) -> Timestamp {
        (self.clock)()
    }

    /// Submits a commit that the controller has just built.
    pub(crate) fn submit(&mut self, commit: Commit) -> Ticket {
        self.journal.submit(commit, self.controller.take_log_events())
    }
}
