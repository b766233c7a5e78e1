//! Compose's rules for merging one definition over another, and the short forms that must be
//! expanded first.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use crate::{
    outcome::Result,
    yaml::{Content, Merge, Node},
};

/// Rewrites the short forms in a service, so that each key has only one form.
pub(super) fn expand_short_forms(service: &mut Node) -> Result<()> {
    let Content::Map(entries) = &mut service.content else { return Ok(()) };
    for entry in entries {
        match entry.key.as_str() {
            "environment"
            | "labels"
            | "sysctls"
            | "args"
            | "depends_on"
            | "networks"
            | "additional_contexts" => {
                list_to_map(entry)?;
            }
            "env_file" | "dns" | "tmpfs" if entry.is_text() => {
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

/// Merges `over` into `base`.
pub(super) fn merge(base: &mut Node, mut over: Node) {
    let combines = over.merge == Merge::Combine
        && !matches!(over.key.as_str(), "command" | "entrypoint" | "test");
    match (&mut base.content, &mut over.content) {
        (Content::Map(old), Content::Map(new)) if combines => {
            let places: BTreeMap<String, usize> =
                old.iter().map(|entry| entry.key.clone()).zip(0..).collect();
            for entry in mem::take(new) {
                match places.get(&entry.key).and_then(|place| old.get_mut(*place)) {
                    Some(known) => merge(known, entry),
                    None => old.push(entry),
                }
            }
        }
        (Content::List(old), Content::List(new)) if combines => {
            let text = |item: &Node| {
                if let Content::Text(text) = &item.content { Some(text.clone()) } else { None }
            };
            let repeated: BTreeSet<String> = new.iter().filter_map(text).collect();
            old.retain(|item| text(item).is_none_or(|text| !repeated.contains(&text)));
            old.append(new);
        }
        (Content::Map(_) | Content::List(_), Content::Null) if combines => {}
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
