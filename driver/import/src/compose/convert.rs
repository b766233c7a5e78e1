//! Converts a project, one service at a time.

use std::path::Path;

use driver_config::parse::source::Source;

use super::{
    build, command, container, environment, lifecycle::Dependencies, load, mounts::Volumes,
    networks::Networks, ports, project::Project, report,
};
use crate::{
    document::{self, Table, Value},
    names,
    outcome::{ImportError, Imported, Note, Rank, Result},
    variables::Variables,
};

/// Converts the first of `sources`, with the others merged over it.
pub(crate) fn convert(
    sources: &[Source],
    directory: &Path,
    profiles: &[String],
    variables: &Variables,
) -> Result<Imported> {
    let (first, more) =
        sources.split_first().ok_or_else(|| ImportError::general("no file to import"))?;
    let root = load::load(first, more, directory, variables)?;
    let project = Project::read(&root, directory, profiles, variables)?;
    let dependencies = Dependencies::read(&project)?;
    let (mut volumes, mut networks) = (Volumes::new(&project)?, Networks::new(&project)?);
    let (mut groups, mut builds) = (Vec::new(), Vec::new());
    for service in &project.services {
        let mut table = Table::new("group", &service.group);
        table.set("count", service.count.clone());
        dependencies.write_order(service, &mut table);
        let build = build::image(&project, service, &mut table)?;
        builds.extend(build.filter(|build| !builds.contains(build)));
        container::shape(variables, service.node, &mut table)?;
        command::write(variables, service.node, &mut table)?;
        let services = ports::write(&project, service, &mut table)?;
        environment::write(&project, service.node, &mut table)?;
        volumes.mount(service, &mut table)?;
        networks.attach(service, &mut table)?;
        container::boot(variables, service.node, &mut table)?;
        container::logging(variables, service.node, &mut table)?;
        dependencies.write_policy(variables, service, &mut table)?;
        groups.push(table);
        groups.extend(services);
    }
    let resources = volumes.tables()?.into_iter().chain(networks.tables()?);
    let name = Some(project.name.clone()).filter(|name| !name.is_empty());
    let mut header = Table::root(&names::valid(&project.name));
    header.set("compose_project", name.clone().map(Value::Text));
    header.set("env_file", variables.env_file());
    let general = |rank, message| Note::general(&first.path, message).ranked(rank);
    let mut notes = report::notes(&root);
    notes.extend(dependencies.advice(&project).map(|message| general(Rank::Harmless, message)));
    let unset = variables.unset().join(", ");
    if !unset.is_empty() {
        let message = format!("these variables are not set in `.env` or the environment: {unset}");
        notes.push(general(Rank::Action, message));
    }
    Ok(Imported {
        text: document::render([header].into_iter().chain(resources).chain(groups)),
        notes,
        builds,
        project: name,
        starts_at_boot: dependencies.starts_at_boot.get(),
        ..Imported::default()
    })
}
