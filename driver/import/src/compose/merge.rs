//! Compose's rules for merging one definition over another, and the short forms that must be
//! expanded first.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use driver_project::{
    outcome::Result,
    yaml::{Content, Merge, Node},
};
use reconciler_core::tree::CollectTree as _;

/// Rewrites the short forms in a service, so that each key has only one form.
pub(super) fn expand_short_forms(service: &mut Node) -> Result<()> {
    let Content::Map(entries) = &mut service.content else { return Ok(()) };
    for entry in entries {
        match entry.key.as_str() {
            "environment"
            | "labels"
            | "annotations"
            | "sysctls"
            | "args"
            | "networks"
            | "additional_contexts" => list_to_map(entry)?,
            "depends_on" => expand_dependencies(entry)?,
            "extra_hosts" => hosts_to_list(entry),
            "env_file" | "label_file" | "dns" | "dns_opt" | "dns_search" | "tmpfs"
                if entry.is_text() =>
            {
                entry.content = Content::List(vec![entry.sibling("", entry.content.clone())]);
            }
            "build" | "extends" if entry.is_text() => {
                let key = if entry.key == "build" { "context" } else { "service" };
                entry.content = Content::Map(vec![entry.sibling(key, entry.content.clone())]);
            }
            "build" => expand_short_forms(entry)?,
            _ => {}
        }
    }
    Ok(())
}

/// A name in the list form states its condition too, and so replaces an earlier one.
fn expand_dependencies(node: &mut Node) -> Result<()> {
    let is_list = matches!(node.content, Content::List(_));
    list_to_map(node)?;
    if let Content::Map(entries) = &mut node.content
        && is_list
    {
        for entry in entries {
            let defaults = [("condition", "service_started"), ("required", "true")];
            let defaults =
                defaults.map(|(key, text)| entry.sibling(key, Content::Text(text.to_owned())));
            entry.content = Content::Map(defaults.into());
        }
    }
    Ok(())
}

/// Turns a mapping of host names into `NAME=ADDRESS` items, because a later file adds addresses.
fn hosts_to_list(node: &mut Node) {
    let Content::Map(entries) = &node.content else { return };
    let mut items = Vec::new();
    for entry in entries {
        let is_list = matches!(entry.content, Content::List(_));
        for address in if is_list { entry.children() } else { std::slice::from_ref(entry) } {
            let content = match &address.content {
                Content::Text(text) => Content::Text(format!("{}={text}", entry.key)),
                other @ (Content::Null | Content::List(_) | Content::Map(_)) => other.clone(),
            };
            items.push(address.sibling("", content));
        }
    }
    node.content = Content::List(items);
}

/// Turns a list of `KEY=VALUE` or `KEY` into a mapping. The last of equal keys wins.
fn list_to_map(node: &mut Node) -> Result<()> {
    let Content::List(items) = &node.content else { return Ok(()) };
    let (mut entries, mut seen) = (Vec::new(), BTreeSet::new());
    for item in items.iter().rev() {
        let Content::Text(text) = &item.content else {
            return Err(item.error(format!(
                "an item of `{}` must be a string; a colon and a space need quotes",
                node.key
            )));
        };
        let mut depth = 0_usize;
        let split = text.split_once(|c| {
            depth = (depth + usize::from(c == '{')).saturating_sub(usize::from(c == '}'));
            c == '=' && depth == 0
        });
        let (key, value) = split.map_or((text.as_str(), Content::Null), |(key, value)| {
            (key, Content::Text(value.to_owned()))
        });
        if seen.insert(key) {
            entries.push(item.sibling(key, value));
        }
    }
    entries.reverse();
    node.content = Content::Map(entries);
    Ok(())
}

/// Where in a file a node is, as far as that decides how it is merged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Root,
    Services,
    Service,
    Healthcheck,
    Build,
    Logging,
    EnvFiles,
    /// A mapping whose keys are the user's own names.
    Pairs,
    /// A value that a later one replaces, even if that is null.
    Replaced,
    Other,
}

impl Place {
    fn child(self, key: &str) -> Self {
        match (self, key) {
            (Self::Root, "services") => Self::Services,
            (Self::Services, _) => Self::Service,
            (Self::Service, "command" | "entrypoint")
            | (Self::Healthcheck, "test")
            | (Self::Pairs, _) => Self::Replaced,
            (Self::Service, "healthcheck") => Self::Healthcheck,
            (Self::Service, "build") => Self::Build,
            (Self::Service, "logging") => Self::Logging,
            (Self::Service, "env_file") => Self::EnvFiles,
            (Self::Service, "environment" | "labels" | "annotations" | "sysctls")
            | (Self::Build, "args" | "labels") => Self::Pairs,
            _ => Self::Other,
        }
    }
}

fn text_of(node: &Node) -> Option<&str> {
    if let Content::Text(text) = &node.content { Some(text) } else { None }
}

/// Merges `over` into `base`, which is at `place`.
pub(super) fn merge(base: &mut Node, mut over: Node, place: Place) {
    // The options of one logging driver mean nothing to another.
    let drivers = [&*base, &over].map(|logging| logging.peek("driver").and_then(text_of));
    let is_other_driver =
        place == Place::Logging && matches!(drivers, [Some(old), Some(new)] if old != new);
    let combines = over.merge == Merge::Combine
        && base.merge != Merge::Remove
        && place != Place::Replaced
        && !is_other_driver;
    match (&mut base.content, &mut over.content) {
        (Content::Map(old), Content::Map(new)) if combines => {
            let places: BTreeMap<String, usize> =
                old.iter().map(|entry| entry.key.clone()).zip(0..).collect_tree();
            for entry in mem::take(new) {
                match places.get(&entry.key).and_then(|at| old.get_mut(*at)) {
                    Some(known) => {
                        let place = place.child(&entry.key);
                        merge(known, entry, place);
                    }
                    None => old.push(entry),
                }
            }
        }
        (Content::List(old), Content::List(new)) if combines => {
            // A repeated env file keeps its first position, which decides what it overrides.
            let (kept, other) =
                if place == Place::EnvFiles { (&*old, &mut *new) } else { (&*new, &mut *old) };
            let repeated: BTreeSet<&str> = kept.iter().filter_map(text_of).collect_tree();
            other.retain(|item| text_of(item).is_none_or(|text| !repeated.contains(text)));
            old.append(new);
        }
        (_, Content::Null) if combines => {}
        _ => *base = over,
    }
}

/// Removes the entries with the tag `!reset`.
pub(super) fn remove_reset(node: &mut Node) {
    if let Content::Map(entries) = &mut node.content {
        entries.retain(|entry| entry.merge != Merge::Remove);
        entries.iter_mut().for_each(remove_reset);
    }
}
