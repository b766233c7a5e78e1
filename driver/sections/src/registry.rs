//! The provider kinds that a config file can use.

use std::{collections::BTreeMap, sync::Arc};

use executor_plugin::ProviderFactory;
use reconciler_core::tree::CollectTree as _;

/// Provider factories, by kind.
#[derive(Clone, Default)]
pub struct ProviderRegistry {
    by_kind: BTreeMap<&'static str, Arc<dyn ProviderFactory>>,
}

impl ProviderRegistry {
    /// Creates a registry. If two factories have the same kind, the later one wins.
    pub fn new(factories: impl IntoIterator<Item = Arc<dyn ProviderFactory>>) -> Self {
        Self { by_kind: factories.into_iter().map(|f| (f.kind(), f)).collect_tree() }
    }

    /// Returns the factory for `kind`.
    pub fn get(&self, kind: &str) -> Option<&Arc<dyn ProviderFactory>> {
        self.by_kind.get(kind)
    }

    /// Returns the registered kinds in alphabetical order.
    pub fn kinds(&self) -> impl Iterator<Item = &'static str> {
        self.by_kind.keys().copied()
    }
}
