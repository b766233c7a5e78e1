//! Keeps a journal with a plaintext credential out of etcd.

use std::path::Path;

use checkpoint::sqlite::maintenance::inspect;
use executor_secret::document::place_in;
use serde_json::Value;
use tui_session::output::{
    exit::{Exit, Failure},
    journal_error::read_failure,
};

/// Refuses the journal in `dir` if any row has a credential, also a row of its history.
pub(super) fn check(dir: &Path) -> Result<(), Failure> {
    let mut places = Vec::new();
    let search = |row: &str, document: &Value| {
        places.extend(place_in(document).map(|path| format!("{row}: {}", path.join("."))));
    };
    inspect::documents(dir, search).map_err(read_failure)?;
    if places.is_empty() {
        return Ok(());
    }
    places.truncate(8);
    let message = "the journal has a plaintext credential, which must not be stored in etcd; \
                   nothing was changed";
    Err(Failure { details: places, ..Failure::new(Exit::Refused, message) })
}
