//! Converts a project, one service at a time.

use std::path::Path;

use driver_config::parse::source::Source;

use super::{
    build::Images, command, container, develop, environment, lifecycle::Dependencies, load,
    mounts::Volumes, networks::Networks, ports, project::Project, report,
};
use crate::{
    document::{self, Table, Value},
    names,
    outcome::{ImportError, Imported, Note, Rank, Result},
    site::{Site, Target},
    variables::Variables,
};

const ON_HOSTS: &str = "on hosts, containers share no network and publish no fixed port; to reach a \
    group, give it `boot.ports` and a `[service.NAME]`, and use `{service:NAME}` in place of its name";

/// The group that gets the site's requests: of those with ports, `web` or else the first that is built.
fn front<'a>(project: &'a Project<'_>, site: Option<&Site>) -> Result<Option<&'a String>> {
    let Some(site) = site.filter(|site| site.has_domains() || site.has_hosts()) else {
        return Ok(None);
    };
    let published = project.services.iter().filter(|it| it.node.peek("ports").is_some());
    let web = published.min_by_key(|it| (it.group != "web", it.node.peek("build").is_none()));
    if web.is_none() && site.has_domains() {
        let hint = "add `ports` to the service that serves it, or leave out --domain";
        return Err(ImportError::hinted(
            "no Compose service publishes a port for the domain",
            hint,
        ));
    }
    Ok(web.map(|it| &it.group))
}

/// Converts the first of `sources`, with the others merged over it.
pub(crate) fn convert(
    sources: &[Source],
    directory: &Path,
    profiles: &[String],
    variables: &Variables,
    target: Target<'_>,
) -> Result<Imported> {
    let site = target.site;
    let (first, more) =
        sources.split_first().ok_or_else(|| ImportError::general("no file to import"))?;
    let root = load::load(first, more, directory, variables)?;
    let project = Project::read(&root, directory, profiles, variables, target)?;
    let dependencies = Dependencies::read(&project)?;
    let (mut volumes, mut networks) = (Volumes::new(&project)?, Networks::new(&project)?);
    let images = Images::read(&project)?;
    let mut groups = Vec::new();
    let (remote, web) = (site.filter(|site| site.has_hosts()), front(&project, site)?);
    if remote.is_some() {
        volumes.move_to_hosts(&images.builds)?;
    }
    for (service, image) in project.services.iter().zip(&images.of_services) {
        let mut table = Table::new("group", &service.group);
        if let Some(site) = remote {
            site.place(&mut table);
        }
        table.set("count", service.count.clone());
        dependencies.write_order(service, &mut table);
        if site.is_none() {
            table.set_list("watch", develop::watch(variables, service.node, image.is_built())?);
        }
        image.write(&mut table);
        container::shape(variables, service.node, &mut table)?;
        command::write(variables, service.node, &mut table)?;
        let is_private = remote.is_some() || web == Some(&service.group);
        let services = ports::write(&project, service, is_private, &mut table)?;
        environment::write(&project, service.node, volumes.take_secrets(service), &mut table)?;
        volumes.mount(service, &mut table)?;
        if remote.is_none() {
            networks.attach(service, &mut table)?;
        }
        container::boot(variables, service.node, &mut table)?;
        container::logging(variables, service.node, &mut table)?;
        dependencies.write_policy(variables, service, &mut table)?;
        if let Some(site) = site
            && web == Some(&service.group)
        {
            site.judge(&mut table);
        }
        groups.push(table);
        groups.extend(services);
    }
    groups.extend(site.zip(web).map(|(site, web)| site.service(web, None)));
    let mut resources = site.map(Site::tables).unwrap_or_default();
    for mut volume in volumes.tables()? {
        volume.set("host", remote.and_then(Site::first_host));
        resources.push(volume);
    }
    resources.extend(networks.tables()?);
    let name = Some(project.name.clone()).filter(|name| !name.is_empty() && remote.is_none());
    let mut header = target.root(&names::valid(&project.name));
    header.set("compose_project", name.clone().map(Value::Text));
    header.set("env_file", variables.env_file());
    let general = |rank, message| Note::general(&first.path, message).ranked(rank);
    let mut notes = report::notes(&root);
    notes.extend(dependencies.advice(&project).map(|message| general(Rank::Harmless, message)));
    notes.extend(remote.map(|_| general(Rank::Action, ON_HOSTS.to_owned())));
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
