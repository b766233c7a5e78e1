//! The config keys that a plan changes. They are not part of the plan hash.
//!
//! In JSON they are the plan's `config_changes` list. [`PlanView`] cannot gain a field, and the
//! released signatures between the planner and the console pass nothing else. In memory the list
//! is therefore a header line of [`BoundView::observed`], which serialization removes.

use reconciler_core::id::GroupId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::model::{BoundView, PlanView};

/// The start of the header line. Every other line of the observed state starts with `{`.
const HEADER: &str = "# config changes: ";

/// One added, removed or changed key. The values are formatted for display.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ConfigChange {
    /// The full key, such as `group.web.boot.env.VERSION`.
    key: String,
    old: Option<String>,
    new: Option<String>,
    forces_replacement: bool,
}

impl ConfigChange {
    /// A changed key of `group`, or of the run. An empty value means that the key is absent.
    pub(crate) fn new(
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
    fn in_group(&self) -> Option<(&str, &str)> {
        self.key.strip_prefix("group.")?.split_once('.')
    }

    pub(crate) fn line(&self) -> String {
        let key = self.in_group().map_or(self.key.as_str(), |(_, key)| key);
        let note = if self.forces_replacement { " (forces replacement)" } else { "" };
        match (self.old.as_deref(), self.new.as_deref()) {
            (Some(old), Some(new)) => format!("~ {key}: {old} -> {new}{note}"),
            (Some(old), None) => format!("- {key}: {old}{note}"),
            (None, new) => format!("+ {key}: {}{note}", new.unwrap_or_default()),
        }
    }
}

impl PlanView {
    /// One line for each key that the plan changes in `group`, or outside the groups for `None`.
    ///
    /// A line reads `~ boot.env.VERSION: "1" -> "2" (forces replacement)`, and starts with `+` or
    /// `-` for an added or removed key. Credentials are redacted and long values are cut. A change
    /// of `count` is not included: see [`PlanGroupView`](crate::view::PlanGroupView).
    pub fn config_changes(&self, group: Option<&GroupId>) -> Vec<String> {
        let group = group.map(GroupId::as_str);
        let mut changes = self.bound.config_changes();
        changes.retain(|change| change.in_group().map(|(name, _)| name) == group);
        changes.iter().map(ConfigChange::line).collect()
    }
}

impl BoundView {
    /// The text that [`Self::observation`] is the digest of.
    pub(super) fn observed_state(&self) -> &str {
        self.split_header().map_or(self.observed.as_str(), |(_, state)| state)
    }

    pub(super) fn config_changes(&self) -> Vec<ConfigChange> {
        let list = self.split_header().and_then(|(list, _)| serde_json::from_str(list).ok());
        list.unwrap_or_default()
    }

    /// Replaces the changed keys. Call this after `observed` is set.
    pub(crate) fn set_config_changes(&mut self, changes: &[ConfigChange]) {
        let state = self.observed_state();
        self.observed = if changes.is_empty() {
            state.to_owned()
        } else {
            format!("{HEADER}{}\n{state}", serde_json::json!(changes))
        };
    }

    fn split_header(&self) -> Option<(&str, &str)> {
        self.observed.strip_prefix(HEADER)?.split_once('\n')
    }
}

/// The two JSON fields that [`PlanView::bound`] is written as.
#[derive(Serialize, Deserialize)]
struct Fields {
    bound: Box<BoundView>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    config_changes: Vec<ConfigChange>,
}

pub(super) fn serialize<S: Serializer>(bound: &BoundView, out: S) -> Result<S::Ok, S::Error> {
    let config_changes = bound.config_changes();
    let mut bound = Box::new(bound.clone());
    bound.set_config_changes(&[]);
    Fields { bound, config_changes }.serialize(out)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Box<BoundView>, D::Error> {
    let Fields { mut bound, config_changes } = Fields::deserialize(input)?;
    bound.set_config_changes(&config_changes);
    Ok(bound)
}
