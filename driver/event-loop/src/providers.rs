//! Builds the providers of a run, for a driver or for a command that has none.

use std::sync::Arc;

use checkpoint::store::OpenError;
use driver_controller::{
    backend::{Holdings, ProviderGuards, Providers, is_confirmed_gone, unbuilt_provider},
    options::Options,
};
use driver_sections::ProviderDecl;
use executor_plugin::{BuildError, Provider};
use reconciler_core::id::ProviderName;

/// The reason that a driver could not start. No node was changed.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The journal could not be opened.
    #[error(transparent)]
    Journal(#[from] OpenError),
    /// A provider could not be built.
    #[error("cannot set up provider `{name}`")]
    Provider {
        /// The provider's name.
        name: ProviderName,
        /// The cause.
        #[source]
        source: BuildError,
    },
    /// The registry has no factory for a provider's kind.
    #[error("provider `{name}` has kind `{kind}`, which this build does not support")]
    UnknownKind {
        /// The provider's name.
        name: ProviderName,
        /// The unknown kind.
        kind: String,
    },
}

/// Builds the providers of a run, each tied to the backend of its leases and resources.
pub fn build_providers(
    options: &Options,
    holdings: Holdings<'_>,
    may_write: bool,
) -> Result<(Providers, ProviderGuards), StartError> {
    let mut providers = build_unguarded(options)?;
    // Without a driver every provider is listed, and no later file can need the standby one.
    if let Some((name, _)) =
        options.standby().filter(|(name, _)| !may_write && !holdings.uses(name))
    {
        providers.remove(&name);
    }
    let backends = ProviderGuards::guard(options, &mut providers, holdings, may_write);
    Ok((providers, backends))
}

/// Builds the providers without checking which backend they point to.
pub fn build_unguarded(options: &Options) -> Result<Providers, StartError> {
    let build =
        |(name, decl): (&ProviderName, _)| Ok((name.clone(), build_provider(options, name, decl)?));
    // A run that may not need the standby provider must not fail because of it.
    let standby = options.standby().and_then(|(name, decl)| {
        build_provider(options, &name, &decl).ok().map(|provider| Ok((name, provider)))
    });
    options.providers.iter().map(build).chain(standby).collect()
}

/// Builds one provider of a run.
pub fn build_provider(
    options: &Options,
    name: &ProviderName,
    decl: &ProviderDecl,
) -> Result<Arc<dyn Provider>, StartError> {
    let factory = options
        .catalogue
        .get(&decl.kind)
        .ok_or_else(|| StartError::UnknownKind { name: name.clone(), kind: decl.kind.clone() })?;
    let provider = factory.build(&decl.options, &options.provider_env(name));
    match provider.map_err(|source| StartError::Provider { name: name.clone(), source }) {
        Err(error) if is_confirmed_gone(options, name) => stand_in(options, decl, error),
        built => built,
    }
}

/// Builds the provider `name` alone, if it is declared. With `may_be_gone`, one that cannot be built
/// counts as unreachable.
pub fn build_to_confirm(
    options: &Options,
    name: &ProviderName,
    may_be_gone: bool,
) -> Result<Providers, StartError> {
    let Some(decl) = options.providers.get(name) else { return build_unguarded(options) };
    let provider = match build_provider(options, name, decl) {
        Err(error) if may_be_gone => stand_in(options, decl, error),
        built => built,
    };
    Ok([(name.clone(), provider?)].into())
}

fn stand_in(
    options: &Options,
    decl: &ProviderDecl,
    error: StartError,
) -> Result<Arc<dyn Provider>, StartError> {
    let Some(factory) = options.catalogue.get(&decl.kind) else { return Err(error) };
    Ok(unbuilt_provider(factory.capabilities(&decl.options), &error.to_string()))
}
