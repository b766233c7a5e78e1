//! Holds events back from the log until their commit is durable.

use std::collections::VecDeque;

use checkpoint::store::Ticket;
use driver_operations::log_event::LogEvent;

/// Events that are not logged yet. Those of a rejected commit are dropped.
#[derive(Default)]
pub(crate) struct PendingLogEvents {
    waiting: VecDeque<(Ticket, Vec<LogEvent>)>,
    durable: Vec<LogEvent>,
}

impl PendingLogEvents {
    /// Adds the events of the commit with `ticket`.
    pub(crate) fn wait(&mut self, ticket: Ticket, events: Vec<LogEvent>) {
        if !events.is_empty() {
            self.waiting.push_back((ticket, events));
        }
    }

    /// Records the result of the commits up to `ticket`.
    pub(crate) fn settle(&mut self, ticket: Ticket, is_durable: bool) {
        while self.waiting.front().is_some_and(|(waits, _)| *waits <= ticket) {
            let Some((_, events)) = self.waiting.pop_front() else { return };
            if is_durable {
                self.durable.extend(events);
            }
        }
    }

    /// True if there are durable events to log.
    pub(crate) fn is_due(&self) -> bool {
        !self.durable.is_empty()
    }

    /// Logs the durable events. Logging may be slow, so no decision waits for it.
    pub(crate) fn log(&mut self) {
        self.durable.drain(..).for_each(LogEvent::log);
    }
}
