//! `compose_project`: the run takes the place of a Compose project, with its names and its volumes.

use driver_syntax::diagnostics::diagnostic::Report;
use reconciler_core::{
    desired::{ResourceSpec, VolumeAccess},
    id::{ProviderName, ResourceName},
};

use super::read::Declarations;
use crate::{container::values::Format, parsed_group::ParsedGroup, provider};

const PROJECT: Format = Format {
    parse: |text| {
        let is_legal = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "_-".contains(c);
        let starts_well = text.starts_with(|c: char| c.is_ascii_alphanumeric());
        (starts_well && text.len() <= 128 && text.chars().all(is_legal)).then(|| text.into())
    },
    expected: "lower-case letters, digits, hyphens and underscores, as `docker compose ls` shows it",
};

/// Gives the project's names to the containers and networks on an engine, and lets its named
/// volumes adopt those of the project.
pub(super) fn keep_names(
    file: &Declarations<'_, '_>,
    groups: &mut [ParsedGroup<'_>],
    resources: &mut [(ResourceName, ResourceSpec)],
    out: &mut Report,
) {
    let Some(project) = PROJECT.one(file.root, "compose_project", out) else { return };
    let is_engine = |name: &ProviderName| {
        file.providers.runs_on_hosts(name)
            || file.providers.valid.get(name).is_some_and(|decl| decl.kind == provider::CONTAINERS)
    };
    for group in groups {
        if is_engine(&group.group.spec.provider) && file.providers.is_container(&group.group.spec) {
            let mut settings = group.group.spec.container();
            settings.compose_project = Some(project.clone());
            group.edit_spec(|spec| spec.with_container(&settings));
        }
    }
    for (name, spec) in resources {
        if let ResourceSpec::Network(network) = spec
            && is_engine(&network.provider)
            && !network.external
        {
            network.name.get_or_insert_with(|| format!("{project}_{name}"));
            network.adopt = true;
        } else if let ResourceSpec::Volume(volume) = spec {
            volume.adopt = is_engine(&volume.provider)
                && (volume.site.is_none() || volume.for_containers)
                && volume.name.is_some()
                && !volume.external
                && volume.access != VolumeAccess::PerSlot;
        }
    }
}
