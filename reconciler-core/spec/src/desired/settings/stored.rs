//! Stores node settings in the labels of a [`NodeSpec`].
//!
//! Callers build `NodeSpec` with struct literals, so it cannot gain fields. Newer settings are kept
//! in its labels, under a prefix that a config file cannot use. They therefore reach providers, the
//! journal, the revision digest and rollback targets with the spec. A setting at its default is not
//! stored, and so changes no digest.
//!
//! A setting's key is its key below `boot` in the config file, because plans show it that way.

use alloc::{format, string::String};

use crate::desired::NodeSpec;

/// Labels with this prefix hold settings.
const PREFIX: &str = "levelhead.boot.";

impl NodeSpec {
    /// The labels that the user declared, without the stored settings.
    pub fn declared_labels(&self) -> impl Iterator<Item = (&String, &String)> {
        self.shape.labels.iter().filter(|(name, _)| !name.starts_with(PREFIX))
    }

    /// The stored settings by config key, with their values as text.
    pub fn stored_settings(&self) -> impl Iterator<Item = (&str, &str)> {
        let labels = self.shape.labels.iter();
        labels.filter_map(|(name, value)| Some((name.strip_prefix(PREFIX)?, value.as_str())))
    }

    /// The value of one setting.
    pub(crate) fn setting(&self, key: &str) -> Option<&str> {
        self.stored_settings().find_map(|(known, value)| (known == key).then_some(value))
    }

    /// The settings named `TABLE.NAME`, by `NAME`.
    pub(crate) fn settings_in<'a>(
        &'a self,
        table: &'a str,
    ) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.stored_settings().filter_map(move |(key, value)| {
            Some((key.strip_prefix(table)?.strip_prefix('.')?, value))
        })
    }

    /// Stores one setting, or removes it.
    pub(crate) fn set_setting(&mut self, key: &str, value: Option<String>) {
        let label = format!("{PREFIX}{key}");
        match value {
            Some(value) => self.shape.labels.insert(label, value),
            None => self.shape.labels.remove(&label),
        };
    }

    /// Replaces all settings named `TABLE.NAME`.
    pub(crate) fn set_settings_in(
        &mut self,
        table: &str,
        entries: impl IntoIterator<Item = (String, String)>,
    ) {
        let prefix = format!("{PREFIX}{table}.");
        self.shape.labels.retain(|name, _| !name.starts_with(&prefix));
        let labels = entries.into_iter().map(|(name, value)| (format!("{prefix}{name}"), value));
        self.shape.labels.extend(labels);
    }
}
