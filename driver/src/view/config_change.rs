//! The config keys that a plan changes.
//!
//! [`PlanView`] cannot gain a field, so each changed key is an entry of its drift list: `subject`
//! is the full key (`group.web.boot.env.VERSION`), `found` the old value and `expected` the new
//! one. An absent value is an empty string. These entries are not part of the plan hash.

use reconciler_core::{
    drift::{DriftKind, Repair, Severity},
    id::GroupId,
};

use super::{drift::DriftView, plan::PlanView};

/// The `reason` that marks a drift entry as a changed key.
const REASON: &str = "configuration change";

impl DriftView {
    /// A changed key of `group`, or of the run. `kind` is `Revision` if the change replaces nodes.
    pub(crate) fn config_change(
        group: Option<&GroupId>,
        key: &str,
        kind: DriftKind,
        [found, expected]: [String; 2],
    ) -> Self {
        let mut change = Self {
            subject: group.map_or_else(|| key.to_owned(), |group| format!("group.{group}.{key}")),
            kind,
            severity: Severity::Info,
            repair: Repair::Driver,
            expected,
            found,
            reason: REASON.to_owned(),
            detail: String::new(),
            way_out: None,
        };
        change.detail = change.diff_line(key);
        change
    }

    fn diff_line(&self, key: &str) -> String {
        let note = if self.kind == DriftKind::Revision { " (forces replacement)" } else { "" };
        match (self.found.as_str(), self.expected.as_str()) {
            ("", new) => format!("+ {key}: {new}{note}"),
            (old, "") => format!("- {key}: {old}{note}"),
            (old, new) => format!("~ {key}: {old} -> {new}{note}"),
        }
    }
}

impl PlanView {
    /// One line for each key that the plan changes in `group`, or outside the groups for `None`.
    ///
    /// A line reads `~ boot.env.VERSION: "1" -> "2" (forces replacement)`, and starts with `+` or
    /// `-` for an added or removed key. Credentials are redacted and long values are cut. A change
    /// of `count` is not included: see [`PlanGroupView`](super::PlanGroupView).
    pub fn config_changes(&self, group: Option<&GroupId>) -> Vec<String> {
        let line = |change: &DriftView| {
            let scoped = change.subject.strip_prefix("group.").and_then(|key| key.split_once('.'));
            let (owner, key) = scoped.unzip();
            (owner == group.map(GroupId::as_str))
                .then(|| change.diff_line(key.unwrap_or(&change.subject)))
        };
        self.changed_keys().filter_map(line).collect()
    }

    pub(super) fn changed_keys(&self) -> impl Iterator<Item = &DriftView> {
        self.drift.iter().filter(|drift| drift.reason == REASON)
    }
}
