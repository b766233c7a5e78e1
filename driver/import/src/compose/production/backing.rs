//! The services of a Compose file that a Procfile beside it uses, such as its databases.

use std::path::Path;

use driver_config::parse::source::Source;
use driver_project::{Folder, outcome::Result, yaml::Node};

use super::roles::{self, Reader, Role};
use crate::{
    Imported,
    compose::{convert, load, project::Project},
    site::Target,
    variables::Variables,
};

/// A service that runs beside the processes.
pub(crate) struct Backing {
    pub(crate) group: String,
    /// The name of its image, such as `postgres`.
    pub(crate) image: String,
    /// True for a database, or another store that the processes wait for.
    pub(crate) is_store: bool,
    pub(crate) has_port: bool,
}

pub(crate) struct Split {
    /// `None` if no service is left.
    pub(crate) imported: Option<Imported>,
    pub(crate) services: Vec<Backing>,
    /// The services that run the project itself, and were left out.
    pub(crate) replaced: Vec<String>,
    /// True if one of those is built from the project.
    pub(crate) builds_project: bool,
}

/// Converts the services that the `processes` of a Procfile do not replace.
pub(crate) fn split(
    sources: &[Source],
    directory: &Path,
    variables: &Variables,
    target: Target<'_>,
    processes: &[&str],
) -> Result<Split> {
    let mut root = load::load(sources, directory, variables)?;
    let folder = Folder::open(directory, &[]);
    let reader = Reader { folder: &folder, variables };
    let all = root.children_of("services");
    let is_built = |service: &Node| reader.is_own(service);
    let builds_project = all.iter().any(is_built);
    let mut replaced: Vec<String> = Vec::new();
    for service in all.iter().filter(|service| reader.role(service) != Role::Store) {
        let is_front = matches!(reader.role(service), Role::Gateway | Role::WebServer);
        if is_built(service)
            || processes.contains(&service.key.as_str())
            || (is_front && builds_project)
        {
            replaced.push(service.key.clone());
        }
    }
    for name in &replaced {
        roles::remove(&mut root, name);
    }
    if root.children_of("services").is_empty() {
        return Ok(Split { imported: None, services: Vec::new(), replaced, builds_project });
    }
    let mut services = Vec::new();
    for service in Project::read(&root, directory, &[], variables, target)?.services {
        // A service of another profile has no node.
        if service.count != Some(crate::document::Value::Number(0)) {
            services.push(Backing {
                image: reader.image(service.node),
                is_store: reader.role(service.node) == Role::Store,
                has_port: service.node.peek("ports").is_some()
                    || service.node.text_at(&["network_mode"]) == "host",
                group: service.group,
            });
        }
    }
    let imported = convert::write(&root, directory, &[], variables, target, None)?;
    Ok(Split { imported: Some(imported), services, replaced, builds_project })
}
