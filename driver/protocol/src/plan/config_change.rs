//! A config key that a plan changes. These are for display, and are not part of the plan hash.

use reconciler_core::id::GroupId;
use serde::{Deserialize, Serialize};

/// One added, removed or changed key. The values are formatted for display.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigChange {
    /// The full key, such as `group.web.boot.env.VERSION`.
    pub(crate) key: String,
    pub(crate) old: Option<String>,
    pub(crate) new: Option<String>,
    forces_replacement: bool,
}

impl ConfigChange {
    /// A changed key of `group`, or of the run. An empty value means that the key is absent.
    pub fn new(
        group: Option<&GroupId>,
        key: &str,
        values: [String; 2],
        forces_replacement: bool,
    ) -> Self {
        let key = group.map_or_else(|| key.to_owned(), |group| format!("group.{group}.{key}"));
        let [old, new] = values.map(|value| (!value.is_empty()).then_some(value));
        Self { key, old, new, forces_replacement }
    }

    /// The group's name and the key within it, or `None` for a key outside the groups.
    pub fn in_group(&self) -> Option<(&str, &str)> {
        self.key.strip_prefix("group.")?.split_once('.')
    }

    /// The lines of those `changes` that are in `group`, or outside the groups for `None`.
    pub(crate) fn lines(changes: &[Self], group: Option<&GroupId>) -> Vec<String> {
        Self::shown(changes, group).map(Self::line).collect()
    }

    /// The changes that get a line.
    pub fn shown<'a>(
        changes: &'a [Self],
        group: Option<&'a GroupId>,
    ) -> impl Iterator<Item = &'a Self> {
        let is_of_group = move |change: &&Self| {
            change.in_group().map(|(name, _)| name) == group.map(GroupId::as_str)
        };
        let changes = changes.iter().filter(is_of_group);
        let has_cause = changes.clone().any(|it| it.forces_replacement && !it.is_derived());
        changes.filter(move |it| !(has_cause && it.is_derived()))
    }

    /// True if a group that had code gets another snapshot of it.
    pub fn is_new_code(&self) -> bool {
        self.old.is_some()
            && self.new.is_some()
            && self.in_group().is_some_and(|(_, key)| key == SNAPSHOT)
    }

    /// True for a key that no file has, and that follows from other changes if there are any.
    pub fn is_derived(&self) -> bool {
        // tidy: reads a key in the released format of plans
        self.in_group().is_some_and(|(_, key)| {
            key == ROLLING_RESTART || key.split('.').take(2).eq(["boot", "services"])
        })
    }

    pub fn line(&self) -> String {
        let key = self.in_group().map_or(self.key.as_str(), |(_, key)| key);
        let note = if self.forces_replacement { " (forces replacement)" } else { "" };
        match (self.old.as_deref().map(as_written), self.new.as_deref().map(as_written)) {
            (Some(old), Some(new)) => format!("~ {key}: {old} -> {new}{note}"),
            (Some(old), None) => format!("- {key}: {old}{note}"),
            (None, new) => format!("+ {key}: {}{note}", new.unwrap_or_default()),
        }
    }
}

const SNAPSHOT: &str = "snapshot";

/// The key under which a plan lists a rolling restart.
pub const ROLLING_RESTART: &str = "rolling restart";

/// Shows the text of a spec as a file has it. A spec escapes `{{port}}` as `{brace}port}`.
pub fn as_written(text: &str) -> String {
    let mut parts = text.split("{brace}");
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once('}').filter(|(name, _)| !out.ends_with('{') && !name.contains(' ')) {
            Some((name, rest)) => out.extend(["{{", name, "}}", rest]),
            None => out.extend(["{", part]),
        }
    }
    out
}
