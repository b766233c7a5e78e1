//! Opens the stores of a run's providers.

use driver_controller::options::Options;
use executor_plugin::{DataStore, ProviderEnv, ProviderOptions};
use executor_volume::VolumeStore;
use reconciler_core::{desired::ClusterShape, id::ProviderName};

use crate::error::DataError;

/// Ends the copy of a task that is cancelled, which also removes its unfinished file.
pub struct CancelOnDrop(pub VolumeStore);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

/// The kind and the options of a provider. A built-in one leaves the file's list once nothing uses it.
fn declaration(options: &Options, provider: &ProviderName) -> Option<(String, ProviderOptions)> {
    if let Some(declared) = options.providers.get(provider) {
        return Some((declared.kind.clone(), declared.options.clone()));
    }
    (provider.as_str() == "docker").then(|| (provider.to_string(), ProviderOptions::new()))
}

fn environment(options: &Options, provider: &ProviderName) -> ProviderEnv {
    ProviderEnv {
        state_dir: options.paths.provider(provider),
        base_dir: options.base_dir.clone(),
        secrets: options.secrets.clone(),
    }
}

pub fn open_store(
    options: &Options,
    shape: &ClusterShape,
    provider: &ProviderName,
) -> Result<VolumeStore, DataError> {
    let unsupported = || DataError::Unsupported(provider.clone());
    let (kind, declared) = declaration(options, provider)
        .ok_or_else(|| DataError::UnknownProvider(provider.clone()))?;
    let factory = options.catalogue.get(&kind).ok_or_else(unsupported)?;
    let store = factory
        .volume_store(&declared, &environment(options, provider))
        .map_err(|source| DataError::Provider { provider: provider.clone(), source })?
        .ok_or_else(unsupported)?;
    store.backend.set_shape(shape);
    Ok(store)
}

/// `None` for a provider without slot data. The directories of a process provider are still found after it
/// was taken out of the file.
pub(crate) fn open_slot_store(
    options: &Options,
    provider: &ProviderName,
) -> std::io::Result<Option<Box<dyn DataStore>>> {
    let (kind, declared) = declaration(options, provider)
        .unwrap_or_else(|| ("process".to_owned(), ProviderOptions::new()));
    let Some(factory) = options.catalogue.get(&kind) else { return Ok(None) };
    let store = factory.data_store(&declared, &environment(options, provider), options.uuid);
    store.map_err(std::io::Error::other)
}
