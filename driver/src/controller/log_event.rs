//! What people are to read, between the pass that it happened in and the log.

use std::{collections::VecDeque, sync::OnceLock};

use checkpoint::{model::event::EventWrite, store::Ticket};
use reconciler_core::{fold::EventKind, observed::StageName, redact::Redacted};
use tracing::Level;

/// An event on its way to the log.
pub(crate) struct LogEvent {
    pub(crate) level: Level,
    pub(crate) event: EventWrite,
}

const STAGES: usize = StageName::ALL.len();

/// The words of a note. Nearly all notes tell of a way from one stage to another, and those are few: each is worded once.
pub(crate) fn words(note: &EventKind) -> Redacted {
    static WAYS: [[OnceLock<Redacted>; STAGES]; STAGES + 1] =
        [const { [const { OnceLock::new() }; STAGES] }; STAGES + 1];
    let word = || Redacted::new(&note.to_string());
    let EventKind::Stage { from, to } = *note else { return word() };
    WAYS[from.map_or(STAGES, |from| from as usize)][to as usize].get_or_init(word).clone()
}

/// Events on their way to the log, which has nothing that the journal refused.
#[derive(Default)]
pub(crate) struct PendingLogEvents {
    waiting: VecDeque<(Ticket, Vec<LogEvent>)>,
    kept: Vec<LogEvent>,
}

impl PendingLogEvents {
    /// Takes the events of the commit that got `ticket`.
    pub(crate) fn wait(&mut self, ticket: Ticket, told: Vec<LogEvent>) {
        if !told.is_empty() {
            self.waiting.push_back((ticket, told));
        }
    }

    /// Notes that the commits up to `ticket` were answered; `is_kept` says how for the last one.
    pub(crate) fn settle(&mut self, ticket: Ticket, is_kept: bool) {
        while self.waiting.front().is_some_and(|(waits, _)| *waits <= ticket) {
            let Some((_, told)) = self.waiting.pop_front() else { return };
            if is_kept {
                self.kept.extend(told);
            }
        }
    }

    /// True if something was kept that is not logged yet.
    pub(crate) fn is_due(&self) -> bool {
        !self.kept.is_empty()
    }

    /// Logs what was kept since the last call. A log may be slow: nothing that is decided waits for it.
    pub(crate) fn log(&mut self) {
        for LogEvent { level, event: EventWrite { subject, kind, text, .. } } in self.kept.drain(..)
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
