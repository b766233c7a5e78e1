//! Puts a backup in the place of a state directory's journal, and keeps the old one in the quarantine.

use std::{collections::BTreeMap, fs, io, path::Path};

use checkpoint::{
    local::paths::StatePaths,
    sqlite::maintenance::restore::{Replacement, Source},
};
use driver_controller::system_clock;
use executor_plugin::highest_fence;
use executor_util::{atomic_file::write_private, error::chain};
use executor_volume::create_private_dir;
use reconciler_core::id::Fence;

/// The new journal's fence is above `seen`. `keys` are the private keys that belong to it.
pub fn install(
    paths: &StatePaths,
    keys: &BTreeMap<String, Vec<u8>>,
    backup: &Path,
    seen: Fence,
) -> io::Result<()> {
    // A restore would keep the documents of an earlier journal.
    set_aside(paths)?;
    for (name, content) in keys {
        write_private(&paths.dir().join(name), content)?;
    }

    let restore = Replacement {
        dir: paths.dir(),
        source: Source::Backup(backup.to_owned()),
        run: None,
        seen: highest_fence(&paths.providers())?.max(seen),
        now: system_clock()(),
    };
    let restored =
        restore.preview().and_then(|preview| restore.confirm(preview.hash, &mut |_step| ()));
    restored.map(drop).map_err(|error| io::Error::other(chain(&error)))
}

/// Moves the journal into the quarantine, so that the directory counts as unused.
pub fn set_aside(paths: &StatePaths) -> io::Result<()> {
    let aside = paths.quarantine().join(format!("moved-{}", system_clock()().as_millis()));
    // The lock says that the directory has had a journal. The database goes last, so that a new one
    // never meets an old write-ahead log.
    let journal = ["lock", "journal.db.next", "journal.db-shm", "journal.db-wal", "journal.db"];
    for name in driver_documents::TOKEN_FILES.into_iter().chain(journal) {
        let file = paths.dir().join(name);
        if file.exists() {
            create_private_dir(&aside)?;
            fs::rename(file, aside.join(name))?;
        }
    }
    Ok(())
}
