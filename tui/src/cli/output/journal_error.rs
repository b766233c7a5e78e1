//! Suggestions for a damaged journal.

use std::path::Path;

use crate::command_hint::quoted;

/// The commands that diagnose or replace the damaged journal at `path`.
pub(crate) fn repair_commands(path: &Path) -> Vec<String> {
    let dir = path.parent().unwrap_or(path);
    let dir = quoted(dir);
    vec![
        "the journal was not modified; stop any driver, then use one of:".to_owned(),
        format!("  levelhead journal verify --state-dir {dir}            # list the damage"),
        format!("  levelhead journal restore BACKUP --state-dir {dir}    # restore a backup"),
        format!("  levelhead journal quarantine --state-dir {dir}        # start an empty journal"),
    ]
}
