//! The facts about a whole project that the conversion of one service needs.

use std::{collections::BTreeMap, path::Path};

use driver_project::{
    outcome::{ImportError, Result},
    template::Template,
    yaml::Node,
};
use reconciler_core::tree::CollectTree as _;

use crate::{
    document::Value,
    names,
    site::Target,
    variables::{PROJECT_NAME, Variables},
};

pub(super) struct Service<'a> {
    pub(super) node: &'a Node,
    /// The name of its group.
    pub(super) group: String,
    /// The group's `count`, unless that is the default.
    pub(super) count: Option<Value>,
    /// True if it has, or through a variable may have, more than one container.
    pub(super) is_replicated: bool,
}

pub(super) struct Project<'a> {
    pub(super) root: &'a Node,
    pub(super) variables: &'a Variables,
    pub(super) directory: &'a Path,
    pub(super) target: Target<'a>,
    /// The project's name, as Compose uses it for images and volumes.
    pub(super) name: String,
    pub(super) services: Vec<Service<'a>>,
    places: BTreeMap<&'a str, usize>,
}

impl<'a> Project<'a> {
    pub(super) fn read(
        root: &'a Node,
        directory: &'a Path,
        profiles: &[String],
        variables: &'a Variables,
        target: Target<'a>,
    ) -> Result<Self> {
        let name = project_name(root, directory, variables)?;
        variables.set_project(&name);
        let nodes = root.entries_of("services")?.iter();
        let nodes: Vec<&Node> =
            nodes.filter(|node| !(node.key.starts_with("x-") && node.is_anchored)).collect();
        if nodes.is_empty() {
            return Err(ImportError::general(format!(
                "{} has no `services`",
                root.origin.path.display()
            )));
        }
        let keys: Vec<&str> = nodes.iter().map(|node| node.key.as_str()).collect();
        let mut groups = names::assign(&keys, &[]);
        let mut enabled: Vec<&str> = profiles.iter().map(String::as_str).collect();
        if enabled.is_empty() {
            enabled.extend(
                variables.get("COMPOSE_PROFILES").unwrap_or_default().split(',').map(str::trim),
            );
        }
        let mut services = Vec::new();
        for node in nodes {
            node.entries()?;
            let group = groups.remove(node.key.as_str()).unwrap_or_default();
            if group != node.key {
                node.note(format!(
                    "renamed to `{group}`; other containers still reach it by its old name"
                ));
            }
            let (mut count, is_replicated) = replicas(node, variables)?;
            if !is_enabled(node, &group, &enabled, variables)? {
                count = Some(Value::Number(0));
            }
            services.push(Service { node, group, count, is_replicated });
        }
        Ok(Self {
            root,
            variables,
            directory,
            target,
            name,
            services,
            places: keys.into_iter().zip(0..).collect_tree(),
        })
    }

    pub(super) fn find(&self, name: &str) -> Option<&Service<'a>> {
        self.services.get(*self.places.get(name)?)
    }

    /// The service that `place` refers to.
    pub(super) fn service(&self, name: &str, place: &Node) -> Result<&Service<'a>> {
        self.find(name).ok_or_else(|| place.error(format!("there is no service `{name}`")))
    }

    /// The entry `name` of a top-level section, to which `place` refers.
    pub(super) fn declared(&self, section: &str, name: &str, place: &Node) -> Result<&'a Node> {
        let found = self.root.entries_of(section)?.iter().find(|entry| entry.key == name);
        let found = found.ok_or_else(|| {
            place.error(format!("`{name}` is not declared in the top-level `{section}`"))
        })?;
        found.entries()?;
        Ok(found)
    }
}

fn project_name(root: &Node, directory: &Path, variables: &Variables) -> Result<String> {
    let written = root.get("name").map(|name| variables.fixed(name)).transpose()?;
    let given = [variables.get(PROJECT_NAME).map(str::to_owned), written];
    let name = given.into_iter().flatten().find(|name| !name.is_empty());
    let name = name.unwrap_or_else(|| names::of_directory(directory)).to_lowercase();
    let name = name.replace(|c: char| !c.is_ascii_alphanumeric() && !"_-".contains(c), "");
    Ok(name.trim_start_matches(['_', '-']).to_owned())
}

/// Makes `path`, which is in the file of `node`, start at the project's directory.
pub(super) fn rebased(path: &Template, node: &Node) -> Template {
    let base = node.origin.base.to_string_lossy();
    if base.is_empty() || path.value().starts_with(['/', '~']) {
        return path.clone();
    }
    path.edit(|path| format!("{base}/{}", path.trim_start_matches("./")))
}

fn replicas(service: &Node, variables: &Variables) -> Result<(Option<Value>, bool)> {
    let deployed = service.section(&["deploy"])?.and_then(|deploy| deploy.get("replicas"));
    let Some(node) = deployed.or_else(|| service.get("scale")) else { return Ok((None, false)) };
    let Some(count) = variables.setting(Some(node))? else { return Ok((None, false)) };
    let Some(literal) = count.as_literal() else {
        return Ok((Some(Value::text(count.written())), true));
    };
    let count: u32 = literal.parse().or(Err(node.wrong_type("a whole number")))?;
    Ok(((count != 1).then_some(Value::Number(count.into())), count > 1))
}

fn is_enabled(
    service: &Node,
    group: &str,
    enabled: &[&str],
    variables: &Variables,
) -> Result<bool> {
    let profiles = service.items_of("profiles")?.iter().map(|item| variables.fixed(item));
    let profiles = profiles.collect::<Result<Vec<_>>>()?;
    let is_on = |profile: &String| {
        profile.is_empty() || enabled.iter().any(|on| on == profile || *on == "*")
    };
    let Some(first) = profiles.first().filter(|_| !profiles.iter().any(is_on)) else {
        return Ok(true);
    };
    if let Some(node) = service.get("profiles") {
        let profile = shell_words::quote(first);
        node.note(format!("not enabled, so the group has `count = 0`; name it after `dev`, run `levelhead scale {group}=1`, or import with `--profile {profile}`"));
    }
    Ok(false)
}
