//! Finds the files of secrets and keys that a config file names. No snapshot may contain them.

use std::path::{Path, PathBuf};

use driver_syntax::parse::strings::strings;
use reconciler_core::desired::SecretRef;
use toml::de::DeTable;

/// The files that `table` names. Relative paths start in `base`.
pub(super) fn of(table: &DeTable<'_>, base: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for (key, text) in strings(table, |_| true) {
        let is_key = ["key", "identity", "identity_file", "kubeconfig"].contains(&key)
            || key.ends_with("_key");
        match text.parse() {
            Ok(SecretRef::File(path)) => found.push(base.join(path)),
            _ if is_key && base.join(text).is_file() => found.push(base.join(text)),
            _ => {}
        }
    }
    found
}
