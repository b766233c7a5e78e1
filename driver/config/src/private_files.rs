//! Finds the files of secrets and keys that a config file names. No snapshot may contain them.

use std::path::{Path, PathBuf};

use reconciler_core::desired::SecretRef;
use toml::de::{DeTable, DeValue};

/// The files that `table` names. Relative paths start in `base`.
pub(super) fn of(table: &DeTable<'_>, base: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut open: Vec<_> = table.iter().map(|(key, it)| (key.get_ref(), it.get_ref())).collect();
    while let Some((key, value)) = open.pop() {
        if let DeValue::Table(table) = value {
            open.extend(table.iter().map(|(key, it)| (key.get_ref(), it.get_ref())));
        } else if let DeValue::Array(items) = value {
            open.extend(items.iter().map(|item| (key, item.get_ref())));
        } else if let Some(text) = value.as_str() {
            let is_key = ["key", "identity", "identity_file", "kubeconfig"].contains(&key.as_ref())
                || key.ends_with("_key");
            match text.parse() {
                Ok(SecretRef::File(path)) => found.push(base.join(path)),
                _ if is_key && base.join(text).is_file() => found.push(base.join(text)),
                _ => {}
            }
        }
    }
    found
}
