//! What a person can do about a damaged journal; the verbs themselves stand in `journal`.

use std::path::Path;

use crate::command_hint::quoted;

/// The commands that go on from a damaged journal at `path`, for whoever met it.
pub(crate) fn repair_commands(path: &Path) -> Vec<String> {
    let dir = path.parent().unwrap_or(path);
    let dir = quoted(dir);
    vec![
        "the journal is left as it is; to go on, with no driver running:".to_owned(),
        format!("  levelhead journal verify --state-dir {dir}            says what is wrong"),
        format!(
            "  levelhead journal restore BACKUP --state-dir {dir}    puts a backup in its place"
        ),
        format!(
            "  levelhead journal quarantine --state-dir {dir}        sets it aside and begins anew"
        ),
    ]
}
