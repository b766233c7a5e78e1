//! Lists the notes on a tree, and every value in it that was not used.

use std::collections::BTreeMap;

use driver_project::{
    outcome::{Note, Rank},
    yaml::Node,
};

/// The keys whose loss changes nothing, such as those for a swarm.
const HARMLESS: &str =
    "expose attachable consistency deploy.placement deploy.endpoint_mode deploy.labels";

/// Returns the notes in the order of the lines. A line that several services share is listed once.
pub(super) fn notes(root: &Node) -> Vec<Note> {
    let mut all = Vec::new();
    for entry in root.children().iter().filter(|entry| entry.key != "version") {
        walk(entry, &entry.key, &mut all);
    }
    let mut merged: BTreeMap<_, (Note, usize)> = BTreeMap::new();
    for (name, note) in all {
        let place = (note.file.clone(), note.line, name, note.message.clone());
        let (first, more) = merged.entry(place).or_insert_with(|| (note.clone(), 0));
        *more += usize::from(first.key != note.key);
    }
    for (note, more) in merged.values_mut().filter(|(_, more)| *more > 0) {
        note.key = note.key.take().map(|key| format!("{key} (and {more} more)"));
    }
    merged.into_values().map(|(note, _)| note).collect()
}

/// Collects notes, each with the last part of its path.
fn walk(node: &Node, path: &str, all: &mut Vec<(String, Note)>) {
    let name = path.rsplit('.').next().unwrap_or(path);
    let mut add = |(rank, message): (Rank, String)| {
        let found = Note::at(&node.origin.path, node.line, path, message);
        all.push((name.to_owned(), found.ranked(rank)));
    };
    if !node.is_used() {
        // An extension with an anchor is carried over wherever an alias uses it.
        if !node.is_anchor_only() {
            let (rank, advice) = advice(node, path);
            add((rank, format!("not imported: {advice}")));
        }
        return;
    }
    node.notes.take().into_iter().for_each(add);
    for (index, child) in node.children().iter().enumerate() {
        let step = if node.is_map() { format!(".{}", child.key) } else { format!("[{index}]") };
        walk(child, &format!("{path}{step}"), all);
    }
}

fn advice(node: &Node, path: &str) -> (Rank, &'static str) {
    let section = path.strip_suffix(&format!(".{}", node.key)).unwrap_or(path);
    let is_among = |ends: &str| ends.split(' ').any(|end| path.ends_with(&format!(".{end}")));
    if node.key.starts_with("x-") {
        (Rank::Harmless, "it is an extension for another tool")
    } else if ["volumes", "networks", "secrets", "configs"].contains(&section) {
        (Rank::Harmless, "no service uses it")
    } else if is_among(HARMLESS) {
        (Rank::Harmless, "it is not needed here")
    } else {
        (Rank::Difference, "no key of a cluster file has the same meaning")
    }
}
