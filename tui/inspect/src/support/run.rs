//! Finds the run that a bundle describes, without needing a valid file or a readable journal.

use std::path::Path;

use checkpoint::local::paths::StatePaths;
use driver_sections::ProviderRegistry;
use tui_session::{
    absolute_path::absolute,
    args::global::Global,
    config_file::{ConfigFile, Purpose},
    context::Context,
    output::exit::{Exit, Failure},
};

/// A run that may be broken.
pub struct Run<'a> {
    pub global: &'a Global,
    pub catalogue: &'a ProviderRegistry,
    pub file: &'a Path,
    pub config: Box<ConfigFile>,
    pub paths: StatePaths,
}

impl<'a> Run<'a> {
    /// Fails only if the state directory is unknown.
    pub fn find(
        global: &'a Global,
        catalogue: &'a ProviderRegistry,
        file: &'a Path,
    ) -> Result<Self, Failure> {
        let config = Box::new(ConfigFile::locate(global, file, Purpose::Manage));
        let paths = match (&global.state_dir, &config.identity) {
            (Some(dir), _) => Some(StatePaths::new(absolute(dir)?)),
            (None, Some((name, uuid))) => StatePaths::of_run(name, *uuid).ok(),
            (None, None) => None,
        };
        let paths = paths.ok_or_else(|| {
            let text = format!("cannot find the state of a run from {}", file.display());
            Failure::new(Exit::Invalid, text).hint(
                "pass the cluster file with --file FILE, or the state directory with --state-dir DIR",
            )
        })?;
        Ok(Self { global, catalogue, file, config, paths })
    }

    /// Opens the run as `status` does.
    pub fn open(&self) -> Result<Context, Failure> {
        Context::open_lenient(self.global, self.catalogue, self.file)
    }

    /// The directory against which relative paths in the file are resolved.
    pub fn base_dir(&self) -> &Path {
        self.file.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."))
    }
}
