//! Reads the folders of a run's file.

use std::{
    io,
    path::{Path, PathBuf},
};

use driver_sections::Build;
use executor_source::{Mode, Snapshot, Store, scan};
use reconciler_core::release::FileCounts;
use tui_session::context::Context;

use crate::{
    build_context::{dockerfile, ignore_file},
    folder::Folder,
};

pub(crate) struct WorkingCopy {
    pub(crate) base: PathBuf,
    pub(crate) store: Store,
    /// The state directory, backups, data sets, the files of secrets, and the inputs of the config file. A new `count`
    /// is no new code.
    pub(crate) excluded: Vec<PathBuf>,
}

impl WorkingCopy {
    pub(crate) fn of(context: &Context) -> Self {
        let state_dir = context.paths.dir();
        let named =
            context.config.resolved.iter().flat_map(|it| it.files.iter().chain(&it.private_files));
        // The default state directory holds those of other runs too.
        let all_runs = state_dir.parent().filter(|_| context.global.state_dir.is_none());
        let excluded = named.map(PathBuf::as_path).chain([state_dir]).chain(all_runs);
        let backups = context.loaded.shape.run_settings().backups.values();
        let backups = backups
            .filter(|backup| backup.host.is_none())
            .map(|backup| context.base_dir().join(&backup.to));
        let shape = &context.loaded.shape;
        let inputs = shape
            .groups()
            .filter_map(|group| shape.settings(&group.group))
            .flat_map(|own| &own.job.inputs);
        let inputs = inputs.map(|input| executor_results::folder(&context.base_dir(), &input.from));
        Self {
            base: context.base_dir(),
            store: Store::of(state_dir),
            excluded: excluded.map(Path::to_owned).chain(backups).chain(inputs).collect(),
        }
    }

    pub(crate) fn folder(&self, dir: &str) -> io::Result<Folder> {
        Folder::read(self.base.join(dir), &self.excluded)
    }

    /// The snapshot of the folder `dir` of `boot.source`.
    pub(crate) fn source(&self, dir: &str, mode: Mode) -> io::Result<Snapshot> {
        self.store.capture(&self.folder(dir)?.listing, mode)
    }

    /// An id of the content of a build context.
    pub(crate) fn context_id(&self, build: &Build, mode: Mode) -> io::Result<String> {
        let root = self.base.join(&build.context);
        let rules = ignore_file(&root, &dockerfile(&root, build));
        let listing = scan::context(&root, &rules, &self.excluded)?;
        Ok(self.store.capture(&listing, mode)?.id())
    }

    /// How `snapshot` differs from the one with the id `live`, if this machine has that.
    pub(crate) fn changes(&self, snapshot: &Snapshot, live: &str) -> Option<FileCounts> {
        Some(snapshot.changes_since(&self.store.read(live).ok()??))
    }
}
