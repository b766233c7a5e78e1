//! Holds events back from the log until their commit is durable.

use std::{collections::VecDeque, sync::OnceLock};

use checkpoint::{model::event::EventWrite, store::Ticket};
use reconciler_core::{fold::EventKind, observed::StageName, redact::Redacted};
use tracing::Level;

/// An event to log.
pub struct LogEvent {
    pub(crate) level: Level,
    pub event: EventWrite,
}

const STAGES: usize = StageName::ALL.len();

/// The text of an event. Nearly all events are stage changes, so their few texts are cached.
pub(crate) fn event_text(event: &EventKind) -> Redacted {
    static STAGE_TEXTS: [[OnceLock<Redacted>; STAGES]; STAGES + 1] =
        [const { [const { OnceLock::new() }; STAGES] }; STAGES + 1];
    let word = || Redacted::new(&event.to_string());
    let EventKind::Stage { from, to } = *event else { return word() };
    STAGE_TEXTS[from.map_or(STAGES, |from| from as usize)][to as usize].get_or_init(word).clone()
}

/// Events that are not logged yet. Those of a rejected commit are dropped.
#[derive(Default)]
pub struct PendingLogEvents {
    waiting: VecDeque<(Ticket, Vec<LogEvent>)>,
    durable: Vec<LogEvent>,
}

impl PendingLogEvents {
    /// Adds the events of the commit with `ticket`.
    pub fn wait(&mut self, ticket: Ticket, events: Vec<LogEvent>) {
        if !events.is_empty() {
            self.waiting.push_back((ticket, events));
        }
    }

    /// Records the result of the commits up to `ticket`.
    pub fn settle(&mut self, ticket: Ticket, is_durable: bool) {
        while self.waiting.front().is_some_and(|(waits, _)| *waits <= ticket) {
            let Some((_, events)) = self.waiting.pop_front() else { return };
            if is_durable {
                self.durable.extend(events);
            }
        }
    }

    /// True if there are durable events to log.
    pub fn is_due(&self) -> bool {
        !self.durable.is_empty()
    }

    /// Logs the durable events. Logging may be slow, so no decision waits for it.
    pub fn log(&mut self) {
        for LogEvent { level, event: EventWrite { subject, kind, text, .. } } in
            self.durable.drain(..)
        {
            let kind = kind.as_ref();
            if level == Level::DEBUG {
                tracing::debug!(%subject, kind, "{text}");
            } else {
                tracing::info!(%subject, kind, "{text}");
            }
        }
    }
}
