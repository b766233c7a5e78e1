//! `levelhead journal backup`: copies the journal to one file with an embedded checksum.

use std::path::Path;

use checkpoint::sqlite::maintenance::backup;
use tui_session::output::{
    exit::{Exit, Outcome},
    print,
};
use tui_text::command_hint::quoted;

use super::location::{JournalLocation, now};

pub(crate) fn run(journal: &JournalLocation, target: &Path) -> Outcome {
    let manifest = backup::make(journal.paths.dir(), target, now())?;
    if journal.global.json {
        print::json(&serde_json::json!({"file": target, "manifest": manifest}))?;
        return Ok(Exit::Done);
    }
    print::line(format!(
        "{}: run {}, generation {}, fence {}, {} records",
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
