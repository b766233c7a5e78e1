//! The limits on the history and the logs that a run keeps.

use alloc::{
    format,
    string::{String, ToString},
    vec::Vec,
};
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::time::Millis;

/// The `[retention]` table. A limit that is not set has its built-in value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Retention {
    /// Events, with a size in rows.
    pub events: RetentionLimit,
    /// Closed operations, with a size in rows.
    pub operations: RetentionLimit,
    /// The driver's log files, with their total size in bytes.
    pub logs: RetentionLimit,
    /// The output of nodes, with the size of one file in bytes. The age applies to ended attempts.
    pub output: RetentionLimit,
}

/// The limits on one kind of history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct RetentionLimit {
    /// Older entries are deleted.
    #[serde(rename = "max_age_ms")]
    pub max_age: Option<Millis>,
    /// The oldest entries beyond this size are deleted.
    pub max_size: Option<u64>,
}

impl Retention {
    pub(crate) const DEFAULT: Self = {
        let unset = RetentionLimit { max_age: None, max_size: None };
        Self { events: unset, operations: unset, logs: unset, output: unset }
    };

    /// The limits that are set, each as its key under `[retention]` and its value.
    pub fn keys(&self) -> Vec<(String, String)> {
        let Self { events, operations, logs, output } = self;
        let (rows, bytes) = (("max_rows", false), ("max_size", true));
        let kinds = [
            ("events", events, rows),
            ("operations", operations, rows),
            ("logs", logs, bytes),
            ("output", output, bytes),
        ];
        let mut keys = Vec::new();
        for (kind, limit, (key, is_bytes)) in kinds {
            let size = |n: u64| if is_bytes { size_text(n) } else { n.to_string() };
            keys.extend(limit.max_age.map(|age| (format!("{kind}.max_age"), age.to_string())));
            keys.extend(limit.max_size.map(|n| (format!("{kind}.{key}"), size(n))));
        }
        keys
    }
}

/// A size as the file spells it, in the largest unit that divides it.
fn size_text(bytes: u64) -> String {
    let mut units = [(30, 'G'), (20, 'M'), (10, 'K')].into_iter();
    let (shift, unit) =
        units.find(|(shift, _)| bytes.trailing_zeros() >= *shift).unwrap_or((0, 'B'));
    format!("{}{unit}", bytes.checked_shr(shift).unwrap_or(bytes))
}

/// The limits that are set, on one line.
impl fmt::Display for Retention {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys: Vec<_> = self.keys().iter().map(|(key, it)| format!("{key} {it}")).collect();
        f.write_str(&keys.join(", "))
    }
}
