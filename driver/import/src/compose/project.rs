//! The facts about a whole project that the conversion of one service needs.

use std::{collections::BTreeMap, path::Path};

use driver_project::yaml::{Node, PROJECT_NAME, Variables};
use reconciler_core::tree::CollectTree as _;

use crate::{document::Value, names, site::Target};

pub(super) struct Service<'a> {
    pub(super) node: &'a Node,
    /// The name of its group.
    pub(super) group: String,
    /// The group's `count`, unless that is the default.
    pub(super) count: Value,
    /// True if it has, or through a variable may have, more than one container.
    pub(super) is_replicated: bool,
}

impl<'a> Service<'a> {
    fn read(node: &'a Node, group: String, profiles: &[String]) -> Self {
        if group != node.as_map().key {
            node.note(format!(
                "renamed to `{group}`; other containers still reach it by its old name"
            ));
        }

        let replicas = node.get_at(&["deploy", "replicas"]).or_else(|| node.get("scale"));
        let mut count = replicas.and_then(replicas_in).unwrap_or(Value::Absent);
        let is_replicated = !matches!(count, Value::Absent | Value::Number(0));

        let own: Vec<_> = node.items_of("profiles").iter().map(Node::fixed).collect();
        let is_on =
            |name: &String| name.is_empty() || profiles.iter().any(|on| on == name || on == "*");
        if !own.is_empty() && !own.iter().any(is_on) {
            let profile = shell_words::quote(&own[0]);
            node.require("profiles").note(format!("not enabled, so the group has `count = 0`; name it after `dev`, run `levelhead scale {group}=1`, or import with `--profile {profile}`"));
            count = Value::Number(0);
        }
        Self { node, group, count, is_replicated }
    }

    pub(super) fn is_enabled(&self) -> bool {
        self.count != Value::Number(0)
    }
}

fn replicas_in(node: &Node) -> Option<Value> {
    let count = node.setting()?;
    let Some(literal) = count.as_literal() else { return Some(count.into()) };
    let number = literal.parse::<u32>().ok();
    node.must_be(number.is_some(), "a whole number");
    number.filter(|number| *number != 1).map(|number| Value::Number(number.into()))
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
    pub(super) fn read(root: &'a Node, directory: &'a Path, target: Target<'a>) -> Self {
        let variables = &*root.origin.variables;
        let name = name_of(root, directory);
        variables.fix(PROJECT_NAME, &name);

        let mut profiles = target.profiles.to_vec();
        if profiles.is_empty() {
            let listed = variables.get("COMPOSE_PROFILES").unwrap_or_default();
            profiles.extend(listed.split(',').map(|name| name.trim().to_owned()));
        }

        let nodes = root.entries_of("services").iter().filter(|node| !node.is_anchor_only());
        let groups = names::assign(nodes.clone().map(|node| &node.key), &[]);
        let read = |node: &'a Node| Service::read(node, groups[&node.key].clone(), &profiles);
        let services = nodes.clone().map(read).collect();
        let places = nodes.map(|node| node.key.as_str()).zip(0..).collect_tree();
        Self { root, variables, directory, target, name, services, places }
    }

    pub(super) fn find(&self, name: &str) -> Option<&Service<'a>> {
        self.services.get(*self.places.get(name)?)
    }

    /// The service that `place` refers to, which must exist.
    pub(super) fn service(&self, name: &str, place: &Node) -> Option<&Service<'a>> {
        if !self.places.contains_key(name) {
            place.fail(format!("there is no service `{name}`"));
        }
        self.find(name)
    }

    /// The entry `name` of a top-level section, to which `place` refers and which must exist.
    pub(super) fn declared(&self, section: &str, name: &str, place: &Node) -> Option<&'a Node> {
        let found = self.root.entries_of(section).iter().find(|entry| entry.key == name);
        if found.is_none() {
            place.fail(format!("`{name}` is not declared in the top-level `{section}`"));
        }
        found.map(Node::as_map)
    }
}

pub(super) fn name_of(root: &Node, directory: &Path) -> String {
    let given = root.origin.variables.get(PROJECT_NAME).unwrap_or_default().to_string();
    let names = [given, root.fixed_of("name"), names::of_directory(directory)];
    let name = names.iter().find(|name| !name.is_empty()).unwrap_or(&names[0]).to_lowercase();
    let name = name.replace(|c: char| !c.is_ascii_alphanumeric() && !"_-".contains(c), "");
    name.trim_start_matches(['_', '-']).to_owned()
}
