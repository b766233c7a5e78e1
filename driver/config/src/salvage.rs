//! Reads the providers of a config file that has errors elsewhere.

use std::collections::BTreeMap;

use driver_sections::{ProviderDecl, ProviderRegistry, provider};
use driver_syntax::parse::{reader::Section, source::Source};
use reconciler_core::{desired::ClusterShape, id::ProviderName};

use super::{
    assemble::document::{Document, Texts},
    inputs::Inputs,
};

/// Returns the providers for the run `live`, even if the rest of its file is invalid. They are
/// enough to shut the run down. Returns `None` if one that the run uses cannot be read.
pub fn providers_for(
    live: &ClusterShape,
    source: &Source,
    inputs: &Inputs,
    registry: &ProviderRegistry,
) -> Option<BTreeMap<ProviderName, ProviderDecl>> {
    let texts = Texts::read(source, inputs).ok()?;
    let document = Document::new(&texts);
    let (providers, _, _) = document.read(|tree, out| {
        let root = Section::root(tree, out);
        // After a syntax error, a provider's table may have lost the option that names its backend.
        let is_intact = document.syntax.is_empty() || root.raw("provider").is_none();
        is_intact.then(|| provider::read(&root, document.version, registry, out))
    });
    let providers = providers?.into_used(live);
    let of_groups = live.groups().flat_map(|it| live.placement().providers_of(&it.group, &it.spec));
    let mut used = of_groups.chain(live.resources().values().filter_map(|spec| spec.provider()));
    used.all(|name| providers.contains_key(name)).then_some(providers)
}
