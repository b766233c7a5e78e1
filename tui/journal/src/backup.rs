//! `levelhead journal backup`: copies the journal to one file with an embedded checksum.

use std::path::Path;

use checkpoint::{read_journal, sqlite::maintenance::backup};
use driver_documents::Supplement;
use driver_sections::ProviderRegistry;
use tui_session::output::{
    exit::{Exit, Failure, Outcome},
    print,
};
use tui_text::command_hint::quoted;

use super::{
    documents::encryption_key,
    location::{JournalLocation, now},
};

pub(crate) fn run(
    journal: &JournalLocation,
    catalogue: &ProviderRegistry,
    target: &Path,
) -> Outcome {
    let dir = journal.paths.dir();
    // The backup reports a journal that cannot be read, with the way to recover.
    let more = match read_journal(dir) {
        Ok(_) => driver_documents::supplement(dir, || encryption_key(journal, catalogue)),
        Err(_) => Ok(Supplement::default()),
    };
    let more = more.map_err(|error| {
        Failure::new(Exit::Journal, format!("cannot make a complete backup: {error}"))
    })?;
    let manifest = backup::make_with(dir, target, now(), &more.writes)?;
    if !more.missing_keys.is_empty() {
        print::note(format!(
            "warning: the backup lacks the private keys in {}; set `encryption_key` in [store] to \
             include them encrypted",
            more.missing_keys.join(" and ")
        ));
    }
    if journal.global.json {
        print::json(&serde_json::json!({"file": target, "manifest": manifest}))?;
        return Ok(Exit::Done);
    }
    print::line(format!(
        "{}: run {}, change {}, term {}, {} records",
        target.display(),
        manifest.name,
        manifest.generation,
        manifest.fence,
        manifest.rows.get("record").copied().unwrap_or_default()
    ));
    print::line(format!("sha256 {}", manifest.sha256));
    let words = format!("restore {}", quoted(target));
    print::note("if the journal is ever lost, restore it with the following command");
    print::note(format!("next: {}", journal.command(&words)));
    Ok(Exit::Done)
}
