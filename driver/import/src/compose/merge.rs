//! Compose's rules for merging one definition over another, and the short forms that must be
//! expanded first.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use driver_project::{
    meaning::is_one_of,
    yaml::{Content, Merge, Node},
};
use reconciler_core::tree::CollectTree as _;

/// The keys whose mappings have the user's own names as keys, and may be written as lists.
const PAIRS: &str = "environment labels annotations sysctls args";
/// The keys whose lists may be written as one text.
const LISTS: &str = "env_file label_file dns dns_opt dns_search tmpfs";

/// Rewrites the short forms in a service, so that each key has only one form.
pub(super) fn expand_short_forms(service: &mut Node) {
    for entry in service.children_mut() {
        let content = entry.content.clone();
        match entry.key.as_str() {
            key if is_one_of(key, PAIRS) => list_to_map(entry),
            "networks" | "additional_contexts" => list_to_map(entry),
            // A name in the list form states its condition too, and so replaces an earlier one.
            "depends_on" if entry.is_list() => {
                list_to_map(entry);
                for other in entry.children_mut() {
                    other.put_text(&["condition"], "service_started");
                    other.put_text(&["required"], "true");
                }
            }
            "extra_hosts" if entry.is_map() => hosts_to_list(entry),
            key if is_one_of(key, LISTS) && entry.is_text() => {
                entry.content = Content::List(vec![entry.sibling("", content)]);
            }
            "extends" if entry.is_text() => entry.put(&["service"], content),
            "build" if entry.is_text() => entry.put(&["context"], content),
            "build" => expand_short_forms(entry),
            _ => {}
        }
    }
}

/// Turns a mapping of host names into `NAME=ADDRESS` items, because a later file adds addresses.
fn hosts_to_list(node: &mut Node) {
    let mut items = Vec::new();
    for entry in node.children() {
        let item = |address| entry.sibling("", Content::Text(format!("{}={address}", entry.key)));
        items.extend(entry.texts().into_iter().map(item));
    }
    node.content = Content::List(items);
}

/// Turns a list of `KEY=VALUE` or `KEY` into a mapping. The last of equal keys wins.
fn list_to_map(node: &mut Node) {
    let Content::List(items) = &node.content else { return };
    let mut entries = Vec::new();
    for item in items {
        if !item.is_text() {
            let hint = "a colon and a space need quotes";
            item.fail(format!("an item of `{}` must be a string; {hint}", node.key));
        }

        let text = item.text_at(&[]);
        let mut depth = 0_usize;
        let split = text.split_once(|c| {
            depth = (depth + usize::from(c == '{')).saturating_sub(usize::from(c == '}'));
            c == '=' && depth == 0
        });
        let value = split.map_or(Content::Null, |(_, value)| Content::Text(value.to_owned()));
        entries.push(item.sibling(split.map_or(text, |(key, _)| key), value));
    }
    keep_last(&mut entries, |entry| entry.key.clone());
    node.content = Content::Map(entries);
}

/// Keeps only the last of the items that have the same `key`.
pub(super) fn keep_last<T>(all: &mut Vec<T>, key: impl Fn(&T) -> String) {
    let mut seen = BTreeSet::new();
    all.reverse();
    all.retain(|item| seen.insert(key(item)));
    all.reverse();
}

/// Merges `over` into `base`. `path` has the keys that lead to them from the top of the file.
pub(super) fn merge(base: &mut Node, mut over: Node, path: &[&str]) {
    let in_service = if let ["services", _, rest @ ..] = path { rest } else { &[] };
    let drivers = [base.text_at(&["driver"]), over.text_at(&["driver"])];
    // A later value replaces these, even if it is null.
    let is_replaced = match in_service {
        ["command" | "entrypoint"] | ["healthcheck", "test"] => true,
        // The options of one logging driver mean nothing to another.
        ["logging"] => !drivers.contains(&"") && drivers[0] != drivers[1],
        [key, _] | ["build", key, _] => is_one_of(key, PAIRS),
        _ => false,
    };

    let combines = over.merge == Merge::Combine && base.merge != Merge::Remove && !is_replaced;
    match (&mut base.content, &mut over.content) {
        (Content::Map(old), Content::Map(new)) if combines => {
            let places: BTreeMap<_, usize> =
                old.iter().map(|it| it.key.clone()).zip(0..).collect_tree();
            for entry in mem::take(new) {
                match places.get_key_value(&entry.key) {
                    Some((key, at)) => merge(&mut old[*at], entry, &[path, &[key]].concat()),
                    None => old.push(entry),
                }
            }
        }
        (Content::List(old), Content::List(new)) if combines => {
            // A repeated env file keeps its first position, which decides what it overrides.
            let (kept, other) =
                if in_service == ["env_file"] { (&*old, &mut *new) } else { (&*new, &mut *old) };
            let repeated: BTreeSet<&str> = kept.iter().filter_map(Node::peek_text).collect_tree();
            other.retain(|item| item.peek_text().is_none_or(|text| !repeated.contains(text)));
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
