//! The services of a Compose file that a Procfile beside it uses, such as its databases.

use std::path::Path;

use driver_project::{Folder, yaml::Node};

use super::roles::{self, Role, Service};
use crate::{
    compose::project::{self, Project},
    site::Target,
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

#[derive(Default)]
pub(crate) struct Split {
    pub(crate) services: Vec<Backing>,
    /// The services that run the project itself, and were left out.
    pub(crate) replaced: Vec<String>,
    /// True if one of those is built from the project.
    pub(crate) builds_project: bool,
}

/// Removes from `root` the services that the `processes` of a Procfile replace.
pub(crate) fn split(root: &mut Node, dir: &Path, target: Target<'_>, processes: &[&str]) -> Split {
    let folder = &Folder::open(dir, &[]);
    let all = roles::services(root, folder);
    let mut split = Split { builds_project: all.iter().any(Service::is_own), ..Split::default() };
    for service in all.iter().filter(|service| service.role != Role::Store) {
        let is_front =
            matches!(service.role, Role::Gateway | Role::WebServer) && split.builds_project;
        if service.is_own() || is_front || processes.contains(&service.key.as_str()) {
            roles::remove(root, &service.key);
            split.replaced.push(service.key.clone());
        }
    }

    // A service of another profile has no node.
    let project = Project::read(root, dir, target);
    for kept in project.services.into_iter().filter(project::Service::is_enabled) {
        let Service { role, image, .. } = Service::read(kept.node, folder);
        let has_port = kept.node.has("ports") || kept.node.text_at(&["network_mode"]) == "host";
        let is_store = role == Role::Store;
        split.services.push(Backing { group: kept.group, image, is_store, has_port });
    }
    split
}
