//! The settings that the last driver started with. They let the next one start without a valid file.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use checkpoint::local::paths::StatePaths;
use driver_client::Offline;
use driver_config::Startup;
use driver_controller::{Options, private_file};
use driver_sections::ProviderRegistry;
use reconciler_core::id::ProviderName;
use serde::{Deserialize, Serialize};

use super::{
    config_file::{ConfigFile, Purpose},
    context::Context,
    known_runs::KnownRun,
};
use crate::{
    args::global::Global,
    output::{
        exit::{Exit, Failure},
        print,
    },
};

const NAME: &str = "startup.json";

#[derive(PartialEq, Serialize, Deserialize)]
pub(crate) struct Saved {
    pub(crate) startup: Startup,
    /// The driver's `PATH`.
    pub(crate) search_path: Option<String>,
}

impl Saved {
    pub(crate) fn read(dir: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(dir.join(NAME)).ok()?).ok()
    }

    pub(crate) fn write(&self, dir: &Path) -> io::Result<()> {
        if Self::read(dir).as_ref() == Some(self) {
            return Ok(());
        }
        private_file::replace(&dir.join(NAME), &serde_json::to_vec(self)?)
    }
}

pub(crate) fn search_path() -> Option<String> {
    std::env::var("PATH").ok()
}

impl Context {
    /// Opens a run for a driver after its file was refused with `failure`, as it was last applied.
    /// Returns `failure` if the run is unknown.
    pub fn open_last_applied(
        global: &Global,
        catalogue: &ProviderRegistry,
        file: &Path,
        failure: Failure,
    ) -> Result<Self, Failure> {
        let located = ConfigFile::locate(global, file, Purpose::Manage);
        let known = located.known_run().filter(|_| failure.exit == Exit::Invalid);
        let Some(known) = known.cloned().or_else(|| {
            let is_unnamed = located.identity.is_none() && failure.exit == Exit::Invalid;
            is_unnamed.then(|| applied_from(global, file)).flatten()
        }) else {
            return Err(failure);
        };
        // A unit still names the place that the file was moved from.
        let applied = known.shape.origin().path.as_deref().map(PathBuf::from);
        let file = applied.as_deref().filter(|it| it.exists() && !file.exists()).unwrap_or(file);
        let global = &Global { state_dir: Some(known.dir.clone()), ..global.clone() };
        let is_ours = |run: &Self| run.loaded.shape.uuid == known.shape.uuid;
        if let Some(context) = Self::open(global, catalogue, file).ok().filter(is_ours) {
            return Ok(context);
        }
        let Some(saved) = Saved::read(&known.dir).filter(|it| it.startup.uuid == known.shape.uuid)
        else {
            // The drivers of earlier releases saved nothing.
            let mut groups = known.shape.groups();
            if groups.any(|group| group.spec.join == reconciler_core::desired::JoinMode::Agent) {
                return Err(failure);
            }
            return Self::open_salvaged(global, catalogue, file, failure);
        };
        let fault = crate::project_file::fault(file);
        print::note(format!("warning: {fault}; using the run as it was last applied"));
        let config = ConfigFile::of_startup(global, file, Purpose::Manage, saved.startup);
        Self::with_config(global, catalogue, file, config)
    }

    /// The settings of the file, if it is valid.
    pub(crate) fn startup(&self) -> Option<Startup> {
        Some(Startup::of(self.config.resolved.as_ref()?, &self.config.inputs))
    }

    /// True unless the file would give a driver another listener than the last one had, or other
    /// options for a provider in `used`. Starting that driver would apply a part of the file.
    pub fn has_same_startup(&self, used: &[ProviderName]) -> bool {
        // The drivers of earlier releases saved nothing.
        let Some(Saved { startup, .. }) = Saved::read(self.paths.dir()) else { return true };

        let providers = self.providers();
        let is_same = |name| startup.providers.get(name) == providers.get(name);
        self.config.is_unchanged()
            || (startup.agents == self.loaded.agents && used.iter().all(is_same))
    }

    /// Saves the settings of the driver that has just started with `options`.
    pub(crate) fn save_startup(&self, options: Options) {
        let Some(mut startup) = self.startup() else { return };
        startup.providers = options.providers;
        if let Err(error) = (Saved { startup, search_path: search_path() }).write(self.paths.dir())
        {
            tracing::warn!(%error, "cannot save the settings for a start without the file");
        }
    }
}

/// The run of a file that no longer names one: that in `--state-dir`, or else the one that was last
/// applied from its path.
fn applied_from(global: &Global, file: &Path) -> Option<KnownRun> {
    if let Some(dir) = &global.state_dir {
        return KnownRun::read(&driver_config::absolute_path(dir));
    }
    let file = driver_config::absolute_path(file);
    KnownRun::all(None).into_iter().find(|known| known.is_from(&file))
}

/// Like [`applied_from`], if a driver supervises that run.
pub(crate) fn driven_from(global: &Global, file: &Path) -> Option<KnownRun> {
    let is_driven =
        |known: &KnownRun| Offline::is_driven(&StatePaths::new(known.dir.clone())).unwrap_or(false);
    applied_from(global, file).filter(is_driven)
}
