//! The `[maintenance]` table, and the record of a config file that waits for a window.

use alloc::{
    collections::BTreeSet,
    format,
    string::{String, ToString},
    vec::Vec,
};
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::time::{Millis, Timestamp};

/// A kind of change that needs a maintenance window.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Disruption {
    /// Nodes are replaced or moved, or a service changes.
    Update,
    /// Nodes are restarted.
    Restart,
    /// Nodes are stopped.
    Stop,
    /// Nodes or services are removed.
    Remove,
}

/// The kinds that a change consists of, or that a window allows.
pub type Disruptions = BTreeSet<Disruption>;

impl Disruption {
    /// All kinds.
    pub const ALL: [Self; 4] = [Self::Update, Self::Restart, Self::Stop, Self::Remove];

    /// The name in the config file and in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Update => "update",
            Self::Restart => "restart",
            Self::Stop => "stop",
            Self::Remove => "remove",
        }
    }

    /// The names of `kinds`, separated by commas.
    pub fn list(kinds: &Disruptions) -> String {
        kinds.iter().map(|kind| kind.as_str()).collect::<Vec<_>>().join(", ")
    }
}

/// The maintenance windows of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Maintenance {
    /// The IANA name of the time zone that the windows are in.
    pub timezone: String,
    /// The windows.
    pub windows: Vec<Window>,
}

impl Maintenance {
    /// Each setting as a key and its value.
    pub(crate) fn keys(&self) -> impl Iterator<Item = (String, String)> {
        let zone = ("maintenance.timezone".to_string(), format!("\"{}\"", self.timezone));
        let windows = self.windows.iter().enumerate();
        let windows =
            windows.map(|(nth, it)| (format!("maintenance.window[{nth}]"), it.to_string()));
        core::iter::once(zone).chain(windows)
    }
}

/// A window that opens every week.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Window {
    /// The days on which it opens. Monday is 0.
    pub days: BTreeSet<u8>,
    /// The local hour and minute at which it opens.
    pub at: (u8, u8),
    /// The elapsed time for which it stays open.
    pub length: Millis,
    /// The kinds of change that it allows.
    pub allow: Disruptions,
}

impl Window {
    /// The short names of the days, from Monday.
    pub const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

    /// The short names of the days on which it opens.
    pub fn day_names(&self) -> Vec<&'static str> {
        self.days.iter().filter_map(|day| Self::DAYS.get(usize::from(*day)).copied()).collect()
    }

    /// The time at which it opens, as `02:00`.
    pub fn time(&self) -> String {
        format!("{:02}:{:02}", self.at.0, self.at.1)
    }
}

impl fmt::Display for Window {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (days, allow) = (self.day_names().join(","), Disruption::list(&self.allow));
        write!(f, "{days} at {} for {} ({allow})", self.time(), self.length)
    }
}

/// Content of the config file that was not applied because no window was open.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DeferredFile {
    /// The digest of the content.
    pub digest: String,
    /// When it was first deferred.
    pub since: Timestamp,
    /// The kinds of change that it makes.
    pub kinds: Disruptions,
    /// True if it is not to be applied when a window opens.
    pub cancelled: bool,
}
