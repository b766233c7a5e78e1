//! Converts a project, one service at a time.

use std::{collections::BTreeMap, path::Path};

use driver_config::parse::source::Source;
use driver_project::{
    outcome::{Note, Rank, Result},
    yaml::Node,
};

use super::{
    build::Images, command, container, develop, environment, lifecycle::Dependencies, load,
    mounts::Volumes, networks::Networks, ports, project::Project, report,
};
use crate::{
    Imported, document,
    document::{Table, Value},
    names,
    site::{Site, Target},
    variables::Variables,
};

/// The service that gets a site's requests.
pub(super) struct Front {
    pub(super) service: String,
    pub(super) port: u16,
    /// The applications to which it passes requests, each with its port if that speaks HTTP.
    pub(super) behind: BTreeMap<String, Option<u16>>,
    /// The volumes that would hide a new image's files, each with the service that has that image.
    pub(super) built_volumes: BTreeMap<String, String>,
}

/// Converts the first of `sources`, with the others merged over it.
pub(crate) fn convert(
    sources: &[Source],
    directory: &Path,
    profiles: &[String],
    variables: &Variables,
    target: Target<'_>,
) -> Result<Imported> {
    let root = load::load(sources, directory, variables)?;
    write(&root, directory, profiles, variables, target, None)
}

pub(super) fn write(
    root: &Node,
    directory: &Path,
    profiles: &[String],
    variables: &Variables,
    target: Target<'_>,
    front: Option<&Front>,
) -> Result<Imported> {
    let site = target.site;
    let project = Project::read(root, directory, profiles, variables, target)?;
    let dependencies = Dependencies::read(&project)?;
    let (mut volumes, mut networks) = (Volumes::new(&project)?, Networks::new(&project)?);
    let images = Images::read(&project)?;
    let mut groups = Vec::new();
    let remote = site.filter(|site| site.has_hosts());
    let web = front.and_then(|front| project.find(&front.service)).map(|service| &service.group);
    if remote.is_some() {
        volumes.move_to_hosts(&images.builds)?;
    }
    for (service, image) in project.services.iter().zip(&images.of_services) {
        let mut table = Table::new("group", &service.group);
        if let Some(site) = remote {
            site.place(&mut table);
            // Names resolve within one host.
            if site.has_several_hosts() {
                table.set("placement.require.host", site.first_host());
            }
        }
        table.set("count", service.count.clone());
        dependencies.write_order(service, &mut table);
        if site.is_none() {
            develop::write(variables, service.node, image.is_built(), &mut table)?;
        }
        image.write(&mut table);
        container::shape(variables, service.node, &mut table)?;
        command::write(variables, service.node, &mut table)?;
        let mut services = Vec::new();
        let is_front = web == Some(&service.group);
        let behind = front.and_then(|front| front.behind.get(&service.node.key));
        let http = front.filter(|_| is_front).map(|front| front.port).or(behind.copied().flatten());
        match http {
            Some(port) => {
                service.node.get("ports").into_iter().for_each(Node::accept);
                table
                    .set("boot.ports", Value::fields([("http", Some(Value::Number(port.into())))]));
            }
            None => {
                services = ports::write(&project, service, site.is_some(), &mut table)?;
            }
        }
        environment::write(&project, service.node, volumes.take_secrets(service), &mut table)?;
        volumes.mount(service, &mut table)?;
        networks.attach(service, &mut table)?;
        container::boot(variables, service.node, &mut table)?;
        container::logging(variables, service.node, &mut table)?;
        dependencies.write_policy(variables, service, &mut table)?;
        match site {
            Some(site) if http.is_some() => site.guard(&mut table),
            Some(site) if behind.is_some() => site.judge_behind(&mut table),
            Some(_) | None => {}
        }
        groups.push(table);
        groups.extend(services);
    }
    groups.extend(site.zip(web).map(|(site, web)| site.service(web, None)));
    let mut resources = site.map(|site| site.tables(&[].into(), true)).unwrap_or_default();
    for mut volume in volumes.tables(front.map(|front| &front.built_volumes))? {
        volume.set("host", remote.and_then(Site::first_host));
        resources.push(volume);
    }
    resources.extend(networks.tables()?);
    let name = Some(project.name.clone()).filter(|name| !name.is_empty() && remote.is_none());
    let mut header = target.root(&names::valid(&project.name));
    header.set("compose_project", name.clone().map(Value::Text));
    let mut env_files = variables.env_files();
    env_files.extend(site.map(|site| Value::optional_file(&site.secrets_file)));
    header.set_list("env_file", env_files);
    let general = |rank, message| Note::general(&root.origin.path, message).ranked(rank);
    let mut notes = report::notes(root);
    notes.extend(dependencies.advice(&project).map(|message| general(Rank::Harmless, message)));
    let unset = variables.unset().join(", ");
    if !unset.is_empty() {
        let message = format!("these variables are not set in `.env` or the environment: {unset}");
        notes.push(general(Rank::Action, message));
    }
    Ok(Imported {
        text: document::render([header].into_iter().chain(resources).chain(groups)),
        notes,
        builds: images.commands,
        contexts: images.builds.into_iter().flatten().collect(),
        project: name,
        starts_at_boot: dependencies.starts_at_boot.get(),
        ..Imported::default()
    })
}
