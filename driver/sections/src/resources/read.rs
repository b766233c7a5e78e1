//! Runs the reader of each kind of resource.

use driver_syntax::{
    diagnostics::diagnostic::Report,
    parse::{reader::Section, version::FileVersion},
};
use reconciler_core::{
    desired::{Amount, ResourceSpec},
    id::ResourceName,
};

use crate::{container, parsed_group::ParsedGroup, provider::Providers};

/// The parts of the file that every reader needs.
pub struct Declarations<'a, 'd> {
    pub root: &'a Section<'d>,
    pub version: FileVersion,
    pub providers: &'a Providers,
    /// The directory of the file.
    pub base_dir: &'a std::path::Path,
}

/// Reads all resources, and adds to each group the ones that it uses.
pub fn read<'d>(
    file: &Declarations<'_, 'd>,
    groups: &mut [ParsedGroup<'d>],
    out: &mut Report,
) -> Vec<(ResourceName, ResourceSpec)> {
    let mut all = Vec::new();
    // Volumes.
    all.extend(super::volumes::read(file, groups, out));

    // Networks, and the other settings of containers.
    container::read::apply(groups, file.version, file.providers, out);
    all.extend(super::networks::read(file, groups, out));

    super::shared_network::check(groups, out);
    super::compose::keep_names(file, groups, &mut all, out);

    // Services.
    let services = super::services::read(file, groups, &all, out);
    all.extend(services);
    all.extend(super::dns::read(file.root, out));

    all
}

/// Gives `group` the container settings, default network and surge that follow from its provider.
/// `resources` are those of the whole file.
pub fn apply_defaults<'d>(
    file: &Declarations<'_, 'd>,
    group: &mut ParsedGroup<'d>,
    resources: &[(ResourceName, ResourceSpec)],
    out: &mut Report,
) {
    container::read::apply(std::slice::from_mut(group), file.version, file.providers, out);
    if group.table(&["boot"]).raw("networks").is_none() {
        super::networks::read(file, std::slice::from_mut(group), out);
    }
    super::compose::keep_names(file, std::slice::from_mut(group), &mut [], &mut Report::default());
    if file.version == FileVersion::V2 {
        let all = resources.iter().filter_map(|(_, resource)| resource.as_service());
        let own: Vec<_> = all.filter(|service| service.group == group.group.group).collect();
        super::services::surge::apply(group, &own, resources, out);
    }
    if !group.group.spec.fixed_ports().is_empty() {
        group.policy_mut().update.max_surge = Amount::Nodes(0);
    }
}
