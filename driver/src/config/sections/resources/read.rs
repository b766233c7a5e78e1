//! Runs the reader of each kind of resource.

use reconciler_core::{desired::ResourceSpec, id::ResourceName};

use crate::config::{
    diagnostics::diagnostic::Report,
    parse::{reader::Section, version::FileVersion},
    sections::{container, parsed_group::ParsedGroup, provider::Providers},
};

/// The parts of the file that every reader needs.
pub(crate) struct Declarations<'a, 'd> {
    pub(crate) root: &'a Section<'d>,
    pub(crate) version: FileVersion,
    pub(crate) providers: &'a Providers,
}

/// Reads all resources, and adds to each group the ones that it uses.
pub(crate) fn read<'d>(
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

    // Services.
    let services = super::services::read(file, groups, &all, out);
    all.extend(services);
    all.extend(super::dns::read(file.root, out));

    all
}
