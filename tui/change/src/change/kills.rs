//! Reports the nodes that were killed, or lost connections, while a command waited for their stop.

use std::{
    collections::BTreeSet,
    time::{SystemTime, UNIX_EPOCH},
};

use driver_protocol::{EventView, RunView};
use executor_dispatch::Notice;
use reconciler_core::time::Timestamp;
use tui_session::{
    context::Context,
    output::{exit::Exit, print},
};

/// The `killed`, `unsaved` and `cut-off` events since a command started.
pub(crate) struct Kills {
    since: Timestamp,
    /// The newest event of the last view.
    newest: Option<u64>,
    shown: BTreeSet<(String, String, Timestamp)>,
    /// The killed nodes that had data.
    unsaved: BTreeSet<String>,
    /// True if the command deletes data, so that nobody needs it saved.
    pub(crate) deletes_data: bool,
}

impl Kills {
    /// Ignores everything that happened before now.
    pub(crate) fn new() -> Self {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let since = Timestamp::from_millis(u64::try_from(now.as_millis()).unwrap_or(u64::MAX));
        Self {
            since,
            newest: None,
            shown: BTreeSet::new(),
            unsaved: BTreeSet::new(),
            deletes_data: false,
        }
    }

    /// Prints a warning for each kill in `view` that was not printed yet.
    pub(crate) fn show(&mut self, context: &Context, view: &RunView) {
        // A view holds only the last events. In a large fleet, those between two views are read
        // from the journal.
        let oldest = view.events.last().map_or(0, |event| event.seq);
        let skipped = self.newest.map_or(0, |newest| oldest.saturating_sub(newest + 1));
        if skipped > 0 && context.remote.is_none() {
            let limit = u32::try_from(skipped).unwrap_or(u32::MAX);
            let events = driver_client::events(&context.paths, self.newest, limit);
            events.iter().flatten().for_each(|event| self.warn(event));
        }
        view.events.iter().rev().for_each(|event| self.warn(event));
        self.newest = view.events.first().map(|event| event.seq);
    }

    /// The exit code of a command that would otherwise end with `exit`.
    pub(crate) fn judge(&self, exit: Exit) -> Exit {
        if self.unsaved.is_empty() || self.deletes_data {
            return exit;
        }

        let nodes: Vec<_> = self.unsaved.iter().map(String::as_str).collect();
        print::note(format!(
            "error: the change is done, but the data of {} may not have been saved; check it",
            nodes.join(", ")
        ));
        if exit == Exit::Done { Exit::Partial } else { exit }
    }

    fn warn(&mut self, event: &EventView) {
        if event.kind == Notice::UNSAVED && event.at >= self.since {
            self.unsaved.insert(event.subject.clone());
        }

        let advice = match event.kind.as_str() {
            Notice::KILLED => "for a clean shutdown, raise boot.stop_grace or set boot.stop_signal",
            Notice::CUT_OFF => "to give connections more time, raise `drain` in the service",
            _ => return,
        };
        let is_first = self.shown.iter().all(|(kind, ..)| *kind != event.kind);
        if event.at < self.since
            || !self.shown.insert((event.kind.clone(), event.subject.clone(), event.at))
        {
            return;
        }
        print::note(format!("warning: {} was {}", event.subject, event.text));
        if is_first {
            print::note(format!("  {advice}"));
        }
    }
}
