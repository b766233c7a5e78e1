//! What people are to read, between the pass that it happened in and the log.

use std::sync::OnceLock;

use checkpoint::model::event::EventWrite;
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
