//! Converts a project, one service at a time.

use std::{collections::BTreeMap, path::Path};

use driver_config::parse::source::Source;
use driver_project::{
    outcome::{ImportError, Note, Rank, Result},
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
    site::{ProviderNeeds, Site, Target},
    variables::Variables,
};

/// The service that gets a site's requests.
pub(super) struct Front {
    pub(super) service: String,
    pub(super) port: u16,
    /// The HTTP ports of the services to which it passes requests.
    pub(super) behind: BTreeMap<String, u16>,
    /// The applications that it waits for, if it is a web server.
    pub(super) applications: Vec<String>,
}

/// Converts the first of `sources`, with the others merged over it.
pub(crate) fn convert(
    sources: &[Source],
    directory: &Path,
    profiles: &[String],
    variables: &Variables,
    target: Target<'_>,
) -> Result<Imported> {
    let (first, more) =
        sources.split_first().ok_or_else(|| ImportError::general("no file to import"))?;
    let root = load::load(first, more, directory, variables)?;
    write(&root, directory, profiles, variables, target, None, &BTreeMap::new())
}

pub(super) fn write(
    root: &Node,
    directory: &Path,
    profiles: &[String],
    variables: &Variables,
    target: Target<'_>,
    front: Option<&Front>,
    built_volumes: &BTreeMap<String, String>,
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
        let http = front.and_then(|front| {
            if is_front { Some(front.port) } else { front.behind.get(&service.node.key).copied() }
        });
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
        let is_behind = front.is_some_and(|front| front.applications.contains(&service.node.key));
        match site {
            Some(site) if is_front || (is_behind && http.is_some()) => site.guard(&mut table),
            Some(site) if is_behind => site.judge_behind(&mut table),
            Some(site) if http.is_some() => site.probe(&mut table),
            Some(_) | None => {}
        }
        groups.push(table);
        groups.extend(services);
    }
    groups.extend(site.zip(web).map(|(site, web)| site.service(web, None)));
    let needs = ProviderNeeds { packages: [].into(), service_names: true };
    let mut resources = site.map(|site| site.tables(&needs)).unwrap_or_default();
    for mut volume in volumes.tables(built_volumes)? {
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
