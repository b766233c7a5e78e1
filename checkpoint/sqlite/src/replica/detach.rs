//! Takes a copy out of use, or makes an ordinary journal from it.

use std::{fs, io, path::PathBuf, time::SystemTime};

use checkpoint_journal::store::OpenError;

use crate::{
    journal::lock,
    local::{
        make_dir,
        paths::{SHM, StatePaths, WAL, with_suffix},
    },
    maintenance::swap,
    open::open_writing,
    open_error::sql_error,
    open_read_only::open_reading,
    position,
};

/// Writes the copy in `from` to `to`, without its mark.
#[doc(hidden)]
pub fn duplicate(from: &StatePaths, to: &StatePaths) -> Result<(), OpenError> {
    let (source, mut target) = (open_reading(from)?, open_writing(to)?);
    let mut write = || {
        rusqlite::backup::Backup::new(&source, &mut target)?.step(-1)?;
        position::unmark(&target)
    };
    write().map_err(|error| sql_error(&from.journal(), error))
}

/// Moves the journal's files to a new directory in the quarantine, and returns that.
#[doc(hidden)]
pub fn set_aside(paths: &StatePaths) -> Result<Option<PathBuf>, OpenError> {
    if paths.current_journal().is_none() {
        return Ok(None);
    }
    let _lock = lock(paths)?;
    swap::finish(paths)?;
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
    let aside = paths.quarantine().join(format!("copy-{now}"));
    make_dir(&paths.quarantine())?;
    make_dir(&aside)?;
    // The database goes first. Without its log it would pass for an older journal, whereas a log
    // without its database is discarded.
    for path in ["", WAL, SHM].map(|end| with_suffix(&paths.journal(), end)) {
        match fs::rename(&path, aside.join(path.file_name().unwrap_or_default())) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            moved => moved.map_err(|error| OpenError::io(&path, error))?,
        }
    }
    Ok(Some(aside))
}
