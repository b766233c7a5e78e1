//! The expected and found values of a drift. Scripts may compare a drift's `detail`, so a value
//! that was reworded for people keeps its wording of release 0.1 there.

use alloc::{format, string::String};

/// An expected or found value.
pub(super) struct Value {
    pub(super) text: String,
    /// The wording in `detail`, if it differs.
    stable: Option<String>,
}

impl Value {
    /// A value that reads `text` for people and `stable` in `detail`.
    pub(super) fn reworded(text: impl Into<String>, stable: impl Into<String>) -> Self {
        Self { text: text.into(), stable: Some(stable.into()) }
    }

    /// Adds `suffix` to both wordings.
    pub(super) fn and(self, suffix: &str) -> Self {
        self.and_reworded(suffix, suffix)
    }

    /// Adds `text` for people, and `stable` in `detail`.
    pub(super) fn and_reworded(self, text: &str, stable: &str) -> Self {
        let before = self.stable.as_ref().unwrap_or(&self.text);
        Self::reworded(format!("{}{text}", self.text), format!("{before}{stable}"))
    }

    /// The names of the parts of a spec or policy that differ.
    pub(super) fn different(parts: &[&str]) -> Self {
        Self::reworded("different ", "other ").and(&parts.join(", "))
    }

    fn stable(&self) -> &str {
        self.stable.as_deref().unwrap_or(&self.text)
    }
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        Self { text, stable: None }
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        String::from(text).into()
    }
}

pub(super) fn format(expected: &Value, found: &Value) -> String {
    format!("desired={};observed={}", expected.stable(), found.stable())
}
