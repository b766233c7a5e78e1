//! The files of states that the folder of results does not have, or has in another version.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::UNIX_EPOCH,
};

use executor_util::atomic_file::if_found;
use reconciler_model::tree::CollectTree as _;

use crate::{
    receive::{is_in, make_room, remove_empty_parents},
    scan::Scan,
    wire::{Item, at},
};

/// Has each file at `TIME-SIZE/PATH`.
pub(crate) struct Versions(pub(crate) PathBuf);

/// Gives a file a second name. A file system without hard links gets a copy.
pub(crate) fn link_or_copy(from: &Path, to: &Path) -> io::Result<()> {
    if_found(fs::remove_file(to))?;
    if fs::hard_link(from, to).is_err() {
        fs::copy(from, to)?;
        let copy = File::open(to)?;
        copy.set_modified(from.metadata()?.modified()?)?;
        copy.sync_all()?;
    }
    Ok(())
}

fn folder_of(item: &Item) -> PathBuf {
    let time =
        item.modified().and_then(|at| at.duration_since(UNIX_EPOCH).ok()).unwrap_or_default();
    format!("{}.{:09}-{}", time.as_secs(), time.subsec_nanos(), item.size()).into()
}

impl Versions {
    pub(crate) fn path_of(&self, item: &Item) -> PathBuf {
        self.0.join(folder_of(item)).join(item.path())
    }

    pub(crate) fn has(&self, item: &Item) -> bool {
        item.version().is_some() && is_in(&self.0.join(folder_of(item)), item)
    }

    pub(crate) fn keep(&self, item: &Item, file: &Path) -> io::Result<()> {
        if self.has(item) {
            return Ok(());
        }
        let place = folder_of(item).join(item.path());
        make_room(&self.0, &place, None)?;
        link_or_copy(file, &self.0.join(&place)).map_err(at(item.path()))?;
        place.ancestors().skip(1).try_for_each(|folder| File::open(self.0.join(folder))?.sync_all())
    }

    pub(crate) fn delete_all_but<'a>(
        &self,
        needed: impl Iterator<Item = &'a Item>,
    ) -> io::Result<()> {
        let needed: BTreeSet<_> =
            needed.map(|item| folder_of(item).join(item.path())).collect_tree();
        for found in Scan::of(&self.0)?.found {
            let path = found.item.path();
            if found.item.version().is_some() && !needed.contains(path) {
                fs::remove_file(self.0.join(path))?;
                remove_empty_parents(&self.0, path);
            }
        }
        Ok(())
    }
}
