//! The events of a commit, as the driver's log shows them.

use std::sync::OnceLock;

use checkpoint::model::event::EventWrite;
use driver_protocol::stage_text;
use reconciler_core::{fold::EventKind, observed::StageName, redact::Redacted};

/// An event to log.
pub struct LogEvent {
    pub event: EventWrite,
    /// The fact behind it, if it comes from the fold.
    pub(crate) what: Option<EventKind>,
}

impl LogEvent {
    pub fn log(self) {
        let EventWrite { subject, kind, text, .. } = self.event;
        let kind = kind.as_ref();

        let (attempt, what) = match &self.what {
            Some(EventKind::Beside(ordinal, what)) => {
                (format!("attempt {ordinal}: "), Some(&**what))
            }
            what => (String::new(), what.as_ref()),
        };
        match what {
            // The journal's text names stages as JSON does.
            Some(EventKind::Stage { from, to }) => {
                tracing::info!(%subject, kind, "{attempt}{}", stage_text(*from, *to));
            }
            Some(EventKind::Failure { .. } | EventKind::Held(..)) => {
                tracing::warn!(%subject, kind, "{text}");
            }
            _ => tracing::info!(%subject, kind, "{text}"),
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
