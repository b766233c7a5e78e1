//! Identifies the backend of an `exec` provider: by the `backend_id` in its responses, or else by
//! its program and arguments.

use std::{collections::BTreeMap, sync::Mutex, time::Instant};

use executor_plugin::{Backend, BoxFuture, ProviderPlugin as _};
use executor_util::mutex::locked;
use reconciler_model::{
    effect::{Certainty, EffectFailure, FailureClass, Listing},
    id::Uuid,
    redact::arguments,
};

use super::plugin::ExecPlugin;

/// The known identity of the backend behind a program.
#[derive(Debug, Default)]
pub(crate) struct Identity {
    /// The program and its arguments as the file has them, so that moving the file changes nothing.
    command: Vec<String>,
    reports: Mutex<Reports>,
}

#[derive(Debug, Default)]
struct Reports {
    /// The last time that each id was in a response.
    ids: BTreeMap<String, Instant>,
    /// True if the last listing had no id, so that another listing would not help.
    listing_has_none: bool,
}

/// Limits the memory for a program that reports a different id in every response.
const IDS_MAX: usize = 16;

impl Identity {
    pub(super) fn new(command: Vec<String>) -> Self {
        Self { command, reports: Mutex::default() }
    }

    /// Records the `backend_id` of a response. `is_listing` is true for a successful `list-owned`.
    pub(super) fn note(&self, id: Option<String>, is_listing: bool) {
        let mut reports = locked(&self.reports);
        if is_listing {
            reports.listing_has_none = id.is_none();
        }
        let Some(id) = id else { return };
        if reports.ids.len() >= IDS_MAX {
            reports.ids.clear();
        }
        reports.ids.insert(id, Instant::now());
    }
}

impl Backend for ExecPlugin {
    fn address(&self) -> String {
        self.identity.command.join("\0")
    }

    fn description(&self) -> String {
        let words: Vec<_> = arguments(self.identity.command.iter().map(String::as_str)).collect();
        self.program.scrubbed(&format!("program `{}`", words.join(" ")))
    }

    fn always_has_id(&self) -> bool {
        false
    }

    fn id(&self, run: Uuid) -> BoxFuture<'_, Result<Option<String>, EffectFailure>> {
        Box::pin(async move {
            if locked(&self.identity.reports).listing_has_none {
                return Ok(None);
            }
            let since = Instant::now();
            match (self.list_owned(run).await, self.reported_ids(since).pop()) {
                (Listing::Unknown(message), None) => {
                    let (certainty, class) = (Certainty::Definite, FailureClass::Unavailable);
                    Err(EffectFailure { certainty, class, message })
                }
                (_, id) => Ok(id),
            }
        })
    }

    fn reported_ids(&self, since: Instant) -> Vec<String> {
        let reports = locked(&self.identity.reports);
        reports.ids.iter().filter(|(_, at)| **at >= since).map(|(id, _)| id.clone()).collect()
    }
}
