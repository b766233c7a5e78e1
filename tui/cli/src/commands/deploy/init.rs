//! `levelhead init`: writes a commented starter file with a new run UUID.

use std::{fs::OpenOptions, io::Write as _, os::unix::fs::OpenOptionsExt as _, path::Path};

use reconciler_core::id::{RunName, Uuid};
use tui_session::{
    args::global::Global,
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
};

/// Writes a starter file unless `file` exists. With `uuid_only`, prints a UUID instead.
pub(crate) fn run(file: &Path, run: &str, uuid_only: bool, global: &Global) -> Outcome {
    let uuid = Uuid::from_bytes(*uuid::Uuid::new_v4().as_bytes());
    if uuid_only {
        if global.json {
            print::json(&serde_json::json!({"uuid": uuid}))?;
        } else {
            print::line(uuid.to_string());
        }
        return Ok(Exit::Done);
    }
    let run: RunName = run.parse().map_err(|error: reconciler_core::id::IdError| {
        Failure::new(Exit::Invalid, error.to_string())
    })?;
    let text = driver_config::starter(&run, uuid);
    let opened = OpenOptions::new().write(true).create_new(true).mode(0o644).open(file);
    let written = opened.and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| {
        let failure =
            Failure::new(Exit::Invalid, format!("cannot write {}: {error}", file.display()));
        if error.kind() == std::io::ErrorKind::AlreadyExists {
            return failure.hint("choose another file name, or edit the existing file");
        }
        failure
    })?;
    if global.json {
        print::json(&serde_json::json!({"file": file, "run": run, "uuid": uuid}))?;
        return Ok(Exit::Done);
    }
    print::note(format!("wrote {}", file.display()));
    let place = global.hints(file);
    print::note(format!("next: {}", place.command("plan")));
    Ok(Exit::Done)
}
