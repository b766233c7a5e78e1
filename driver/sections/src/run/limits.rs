//! The `parallelism` keys: one for the whole run, and one for each provider.

use driver_syntax::{diagnostics::diagnostic::Report, parse::reader::Section};
use reconciler_core::{desired::EffectLimits, limits::PROVIDER_PARALLELISM_MAX};

use crate::{provider::Providers, registry::ProviderRegistry};

const KEY: &str = "parallelism";

/// Reads the `parallelism` of one table.
pub fn parallelism(table: &Section<'_>, out: &mut Report) -> Option<u32> {
    table.whole(KEY, 1..=PROVIDER_PARALLELISM_MAX, out).map(|limit| limit.value)
}

/// Reads the limits of the providers. `total` is the top-level key.
pub(crate) fn read(
    root: &Section<'_>,
    total: Option<u32>,
    (providers, registry): (&Providers, &ProviderRegistry),
    out: &mut Report,
) -> EffectLimits {
    // These tables were read before, so their errors are already reported.
    let mut ignored = Report::default();
    let declared = root.sub_free("provider", "of providers", &mut ignored);
    let mut limits = EffectLimits::default();
    for (name, decl) in &providers.valid {
        let table = declared.sub_free(name.as_str(), "for a provider", &mut ignored);
        let default = || registry.get(&decl.kind)?.default_parallelism(&decl.options);
        let limit = parallelism(&table, out).or_else(default);
        limits.providers.extend(limit.map(|limit| (name.clone(), limit)));
    }
    limits.total = total.filter(|_| !limits.providers.is_empty());
    limits
}
