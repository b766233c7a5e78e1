//! The events of a commit, as the driver's log shows them.

use std::sync::OnceLock;

use checkpoint::model::event::EventWrite;
use reconciler_core::{fold::EventKind, observed::StageName, redact::Redacted};
use tracing::Level;

/// An event to log.
pub struct LogEvent {
    pub(crate) level: Level,
    pub event: EventWrite,
}

impl LogEvent {
    pub fn log(self) {
        let EventWrite { subject, kind, text, .. } = self.event;
        let kind = kind.as_ref();
        if self.level == Level::DEBUG {
            tracing::debug!(%subject, kind, "{text}");
        } else {
            tracing::info!(%subject, kind, "{text}");
        }
    }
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
