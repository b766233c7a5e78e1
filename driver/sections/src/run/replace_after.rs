//! The `replace_after` key of a provider that has hosts.

use std::collections::BTreeMap;

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::Section,
};
use reconciler_core::{id::ProviderName, time::Millis};

use crate::{
    provider::{Providers, REPLACE_AFTER},
    registry::ProviderRegistry,
};

pub(super) fn read(
    root: &Section<'_>,
    (providers, registry): (&Providers, &ProviderRegistry),
    out: &mut Report,
) -> BTreeMap<ProviderName, Millis> {
    // These tables were read before, so their errors are already reported.
    let mut ignored = Report::default();
    let declared = root.sub_free("provider", "of providers", &mut ignored);
    let mut found = BTreeMap::new();
    for (name, decl) in &providers.valid {
        let table = declared.sub_free(name.as_str(), "for a provider", &mut ignored);
        let Some(after) = table.lifetime(REPLACE_AFTER, out) else { continue };
        if registry.get(&decl.kind).is_none_or(|factory| factory.sites(&decl.options).is_empty()) {
            let message = format!("`{REPLACE_AFTER}` is for a provider with hosts, such as `ssh`");
            out.push(Diagnostic::new(after.span, message).hint("remove the key"));
        } else {
            found.insert(name.clone(), after.value);
        }
    }
    found
}
