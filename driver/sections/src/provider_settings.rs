//! A group's tables for one kind of provider, such as `[group.NAME.vast]`. The factory of that kind
//! validates them.

use driver_syntax::{diagnostics::diagnostic::Report, parse::reader::Section};
use reconciler_core::{
    desired::{NodeSpec, ResourceSpec},
    id::ResourceName,
};

use super::{parsed_group::ParsedGroup, provider::to_json, resources::read::Declarations};

/// The kinds of provider that have a table in a group.
const KINDS: [&str; 2] = ["kubernetes", "vast"];

/// Stores the tables of `group` in `spec`. A group may have tables for providers that it does not use.
pub(crate) fn read(group: &Section<'_>, spec: NodeSpec, out: &mut Report) -> NodeSpec {
    KINDS.into_iter().fold(spec, |spec, kind| {
        let table = group.sub_free(kind, "of provider settings", out);
        let entries = table.entries();
        let entry = entries
            .map(|(key, value)| (key.value.to_owned(), to_json(value.get_ref()).to_string()));
        spec.with_provider_settings(kind, entry)
    })
}

/// Moves the settings that Kubernetes carries out to the specs that its provider reads.
pub fn pass_to_clusters(
    file: &Declarations<'_, '_>,
    groups: &mut [ParsedGroup<'_>],
    resources: &mut [(ResourceName, ResourceSpec)],
) {
    let cluster =
        |name: &_| file.providers.valid.get(name).filter(|decl| decl.kind == "kubernetes");
    let ignored = &mut Report::default();
    for group in groups {
        let [provider] = group.rules.providers.as_slice() else { continue };
        let table =
            file.root.sub_free("provider", "", ignored).sub_free(provider.as_str(), "", ignored);
        let labels = table.sub_free("labels", "", ignored);
        let is_of_nodes = |label: &String| label != "provider" && labels.raw(label).is_none();
        if cluster(provider).is_some() && group.rules.spread.iter().any(is_of_nodes) {
            let spread = serde_json::json!(std::mem::take(&mut group.rules.spread)).to_string();
            group.edit_spec(|spec| {
                spec.with_provider_settings("placement", [("spread".to_owned(), spread)])
            });
        }
    }
    for (name, spec) in resources {
        if let ResourceSpec::Volume(volume) = spec
            && !volume.external
            && let Some(decl) = cluster(&volume.provider)
        {
            let size = decl
                .options
                .get(&format!("volume_sizes.{name}"))
                .or(decl.options.get("volume_size"));
            volume.size = size.and_then(|size| size.as_str()).map(str::to_owned);
        }
    }
}
