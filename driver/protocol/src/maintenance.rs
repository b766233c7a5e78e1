//! The state of a run's maintenance windows, in serializable form.

use reconciler_core::{desired::Disruptions, reconcile::WaitCode, time::Timestamp};
use serde::{Deserialize, Serialize};

use crate::{Refusal, RefusalCode, RefusalKind, refusal::refuse};

/// The windows in force, and the change that waits for one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MaintenanceView {
    /// The time zone of the windows.
    pub timezone: String,
    /// True if any window is open.
    pub open: bool,
    /// One line that says what is allowed now, or when the next window opens.
    pub summary: String,
    /// The windows, in the order of the file.
    pub windows: Vec<WindowView>,
    /// The change of the config file that was deferred.
    pub deferred: Option<DeferredView>,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

/// A window, with its current or else its next opening.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WindowView {
    /// The days on which it opens, such as `sat`.
    pub days: Vec<String>,
    /// The local time at which it opens, such as `02:00`.
    pub at: String,
    /// How long it stays open.
    pub length_ms: u64,
    /// The kinds of change that it allows.
    pub allow: Disruptions,
    /// True if it is open.
    pub open: bool,
    /// The start of the opening. `None` if the time zone is unknown.
    pub opens_at: Option<Timestamp>,
    /// The end of the opening.
    pub closes_at: Option<Timestamp>,
    /// When it next opens or closes, in its time zone.
    pub summary: String,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

/// A change of the config file that was not applied because no window was open.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeferredView {
    /// The kinds of change that it makes.
    pub kinds: Disruptions,
    /// When it was deferred.
    pub since: Timestamp,
    /// When a driver applies it. `None` if it is cancelled, or no window allows it.
    pub until: Option<Timestamp>,
    /// The code of its wait. `None` if it is cancelled, or a window allows it now.
    #[serde(default)]
    pub wait: Option<WaitCode>,
    /// True if it was cancelled.
    pub cancelled: bool,
    /// The same on one line.
    pub summary: String,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

/// The reason that a plan cannot be applied now without an override.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutsideWindow {
    /// The kinds of change that it makes.
    pub kinds: Disruptions,
    /// When they are next allowed. `None` if no window allows them.
    pub until: Option<Timestamp>,
    /// The same on one line.
    pub summary: String,
    #[doc(hidden)]
    #[serde(skip)]
    pub non_exhaustive: (),
}

impl From<&OutsideWindow> for Refusal {
    fn from(outside: &OutsideWindow) -> Self {
        refuse(RefusalKind::Forbidden, &outside.summary)
            .with_hint("to apply it now, add --override-maintenance REASON")
            .with_code(RefusalCode::OutsideWindow { until: outside.until })
    }
}
