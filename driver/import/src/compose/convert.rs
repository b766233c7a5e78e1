//! Converts a project, one service at a time.

use std::path::Path;

use driver_project::{
    outcome::{ImportError, Note, Rank, Result},
    yaml::Node,
};

use super::{
    build::Images, command, container, develop, environment, host_mounts, lifecycle, mounts,
    networks::Networks, ports, project::Project, report,
};
use crate::{
    Imported,
    document::{self, Table, Value},
    names,
    site::{Front, Target},
};

/// `front` is empty unless the target is a site.
pub(crate) fn write(
    root: &Node,
    directory: &Path,
    target: Target<'_>,
    front: &Front,
) -> Result<Imported> {
    let site = target.site;
    let remote = site.filter(|site| site.has_hosts());
    let project = &Project::read(root, directory, target);
    let mut dependencies = lifecycle::Dependencies::read(project);
    let mut volumes = mounts::Volumes::new(project);
    let mut networks = Networks::new(project);
    let images = Images::read(project);
    let mut mounts = mounts::read(project);
    if remote.is_some() {
        host_mounts::replace(project, &images, &mut mounts);
    }

    let mut imported = Imported::default();
    let mut groups = Vec::new();
    let mut without_policy = Vec::new();
    for (service, mounts) in project.services.iter().zip(mounts) {
        let node = service.node;
        let name = service.group.as_str();
        let is_job = dependencies.jobs.contains(name);
        let mut table = Table::new("group", name);
        if let Some(site) = remote {
            site.place(&mut table);
            // Names resolve within one host.
            let only_host = site.first_host().filter(|_| site.has_several_hosts());
            table.set("placement.require.host", only_host);
        }
        table.set("count", service.count.clone());
        table.set("kind", is_job.then_some("job"));
        table.set("after", dependencies.after.remove(name));
        if site.is_none() {
            develop::write(node, images.has_shape(service), &mut table);
        }

        images.write(service, &mut table);
        imported.contexts.extend(images.settings(service).cloned());
        container::shape(node, &mut table);
        command::write(node, &mut table);
        let http = front.ports.get(&node.key);
        let mut listeners = Vec::new();
        if let Some(Some(port)) = http {
            node.get("ports").inspect(|ports| ports.accept());
            table.set("boot.ports", Value::with("http", i64::from(*port)));
        } else {
            listeners = ports::write(project, service, &mut table);
        }
        environment::write(project, node, &mut table);
        volumes.mount(service, mounts, &mut table);
        table.set("boot.networks", Value::list(networks.attach(service)));
        container::boot(node, &mut table);

        imported.starts_at_boot |= lifecycle::write_policy(node, is_job, &mut table);
        without_policy.extend((!is_job && !lifecycle::has_restart_policy(node)).then_some(name));
        match (site, http) {
            (Some(site), Some(Some(_))) => site.guard(&mut table),
            (Some(site), Some(None)) => site.judge_behind(&mut table),
            _ => {}
        }
        groups.push(table);
        groups.extend(listeners);
    }

    let mut resources = site.map(|site| site.tables(&[].into(), true)).unwrap_or_default();
    resources.extend(volumes.tables(project, front));
    resources.extend(networks.tables());
    let web = front.service.as_ref().and_then(|name| project.find(name));
    groups.extend(site.zip(web).map(|(site, web)| site.service(&web.group, None)));
    imported.builds = images.commands(project);

    root.origin.check()?;
    if project.services.is_empty() {
        let file = root.origin.path.display();
        return Err(ImportError::general(format!("{file} has no `services`")));
    }
    imported.project =
        Some(project.name.clone()).filter(|name| !name.is_empty() && remote.is_none());
    let header = target
        .root(&names::valid(&project.name))
        .with("compose_project", imported.project.clone())
        .with("env_file", Value::list(env_files(project)));
    imported.text = document::render([header].into_iter().chain(resources).chain(groups));
    imported.notes = notes(root, &without_policy);
    Ok(imported)
}

/// The top-level `env_file`, if the file uses any variable.
fn env_files(project: &Project<'_>) -> Vec<Value> {
    let variables = project.variables;
    let own = project.directory.join(".env");
    let mut all = Vec::new();
    // `.env` may be a folder, such as a virtual environment.
    if variables.is_used.get() || (variables.is_offered.get() && !own.is_dir()) {
        let included = variables.included.borrow();
        all.extend(included.iter().map(|(file, _)| Value::env_file(file, true, "compose")));
        all.push(Value::env_file(".env", own.is_file() && variables.is_used.get(), "compose"));
    }
    all.extend(project.target.site.map(|site| Value::optional_file(&site.secrets_file)));
    all
}

/// `without_policy` has the groups that Compose would not restart, and Levelhead does.
fn notes(root: &Node, without_policy: &[&str]) -> Vec<Note> {
    let mut notes = report::notes(root);
    let mut add = |rank, text: &str, names: String| {
        let note = Note::general(&root.origin.path, format!("{text}: {names}")).ranked(rank);
        notes.extend((!names.is_empty()).then_some(note));
    };
    let restarted = "without `restart`, these are still restarted when they fail";
    add(Rank::Harmless, restarted, without_policy.join(", "));
    let unset = Vec::from_iter(root.origin.variables.unset.take()).join(", ");
    add(Rank::Action, "these variables are not set in `.env` or the environment", unset);
    notes
}
