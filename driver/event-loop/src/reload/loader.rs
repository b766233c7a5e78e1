//! Reads the watched config file with the overlays, env files and variables of the last `up`.

use std::path::{Path, PathBuf};

use checkpoint::etcd::Location;
use driver_config::{AgentListenConfig, ConfigError, Confirm, Inputs, Loaded, ProblemView};
use driver_controller::options::{Content, Load};
use driver_sections::ProviderRegistry;
use reconciler_core::desired::JoinMode;

/// The way in which a watched file is read.
pub(crate) enum Loader {
    /// An embedding program reads it.
    Custom(Load),
    /// It is a cluster file. The driver's own environment is not used. Its `[store]` must name the
    /// location of the journal.
    Inputs(Inputs, ProviderRegistry, Location),
}

/// One reading of a watched file.
pub(super) struct Reading {
    pub(super) content: Content,
    /// True if only the default lets the content be applied without a confirmation.
    pub(super) is_auto_by_default: bool,
    /// The other files that it depends on.
    pub(super) others: Vec<PathBuf>,
    /// The file's `[agent]`, if one of its groups joins through agents.
    pub(super) agents: Option<AgentListenConfig>,
}

impl Loader {
    pub(super) fn load(&self, path: &Path) -> Result<Reading, String> {
        let (inputs, registry, location) = match self {
            Self::Custom(load) => {
                return Ok(Reading {
                    content: load()?,
                    is_auto_by_default: false,
                    others: Vec::new(),
                    agents: None,
                });
            }
            Self::Inputs(inputs, registry, location) => (inputs, registry, location),
        };
        let source =
            driver_config::stand_in::read(path).map_err(|error| describe(&error.into()))?;
        let resolved =
            driver_config::resolve(&source, inputs, registry).map_err(|error| describe(&error))?;
        if let Some(mismatch) = resolved.store.mismatch(location) {
            let to = if matches!(location, Location::Etcd(_)) { "sqlite" } else { "etcd" };
            return Err(format!(
                "{mismatch}; undo that, or stop the driver and use `levelhead journal move --to {to}`"
            ));
        }
        let shape = driver_config::keeping_release(&resolved.shape_to_apply(inputs));
        let others = resolved.files.into_iter().filter(|file| file != path).collect();
        let Loaded { providers, digest, confirm, agents, .. } = resolved.loaded;
        let has_agents = shape.groups().any(|group| group.spec.join == JoinMode::Agent);
        let content = Content { shape, providers, digest, auto: confirm == Confirm::Auto };
        let is_auto_by_default = !resolved.has_confirm;
        Ok(Reading { content, is_auto_by_default, others, agents: has_agents.then_some(agents) })
    }

    /// Switches to the inputs of a confirmed `up`. Returns true if they differ.
    pub(super) fn adopt(&mut self, mut next: Inputs) -> bool {
        let Self::Inputs(inputs, ..) = self else { return false };
        next.uuid = inputs.uuid;
        std::mem::replace(inputs, next) != *inputs
    }
}

/// The first problem, on one line.
fn describe(error: &ConfigError) -> String {
    // Line 0 means that the file could not be read.
    let describe = |view: ProblemView| match view.line {
        0 => view.message,
        line => format!("line {line}: {}", view.message),
    };
    error.to_views().into_iter().next().map_or_else(|| error.to_string(), describe)
}
