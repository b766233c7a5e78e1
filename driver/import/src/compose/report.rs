//! Lists the notes on a tree, and every value in it that was not used.

use std::collections::BTreeMap;

use driver_project::{
    outcome::{Note, Rank},
    yaml::Node,
};

/// What to do instead, by the space-separated ends of a key's path. The first match counts.
const ADVICE: &[(&str, &str)] = &[
    (
        "pull_policy",
        "missing images are pulled; for a newer one, run `docker pull` and then `levelhead up`",
    ),
    ("deploy.update_config deploy.rollback_config", "set `policy.update` in the group"),
    ("restart_policy.window", "set `policy.stable` in the group"),
    ("reservations.devices gpus", "set `shape.gpus` to the number of GPUs"),
    (
        "reservations reservations.cpus reservations.memory mem_reservation memswap_limit mem_swappiness",
        "the only limits are `shape.memory` and `shape.cpus`",
    ),
    (
        "cpu_shares cpu_quota cpu_period cpu_count cpu_percent cpuset",
        "limit the CPU time with `shape.cpus`",
    ),
    ("pids_limit limits.pids", "the nearest setting is `nproc` in `boot.ulimits`"),
    ("storage_opt", "limit the size with `shape.disk`"),
    ("post_start pre_stop", "use `policy.hooks`, whose commands run in a separate container"),
    ("develop", "it is only for a file that runs from the working copy"),
    ("external_links", "join that container's network, declared with `external = true`"),
    ("domainname", "write the full name in `boot.hostname`"),
    ("label_file", "copy the labels to `shape.labels`"),
    ("healthcheck.start_interval", "the check runs at its `interval` from the start"),
    (
        "driver_opts driver enable_ipv6 ipam.options",
        "create it with `docker`, then declare it with `external = true` and its `name`",
    ),
    ("uid gid mode", "the owner and mode cannot be set"),
    ("create_host_path", "a missing directory is always created"),
    ("volume.subpath", "the whole volume is mounted; use a volume for each directory"),
    ("volume.nocopy", "an empty volume gets the image's files at that path"),
];

/// The same for keys whose loss changes nothing.
const HARMLESS: &[(&str, &str)] = &[
    ("expose", "not needed, because containers on one network reach all of each other's ports"),
    (
        "deploy.placement deploy.endpoint_mode deploy.labels deploy.mode",
        "it applies only to a swarm",
    ),
    ("attachable", "not needed, because any container can join the network"),
    ("consistency", "it has no effect on Linux"),
];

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
    let counted = |(mut note, more): (Note, usize)| {
        if more > 0 {
            note.key = note.key.map(|key| format!("{key} (and {more} more)"));
        }
        note
    };
    merged.into_values().map(counted).collect()
}

/// Collects notes, each with the last part of its path.
fn walk(node: &Node, path: &str, all: &mut Vec<(String, Note)>) {
    let name = path.rsplit('.').next().unwrap_or(path);
    let mut add = |(rank, message): (Rank, String)| {
        let note = Note::at(&node.origin.path, node.line, path, message);
        all.push((name.to_owned(), note.ranked(rank)));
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
    let has_key =
        |(ends, _): &&(&str, &str)| ends.split(' ').any(|end| path.ends_with(&format!(".{end}")));
    if node.key.starts_with("x-") {
        (Rank::Harmless, "it is an extension for another tool")
    } else if ["volumes", "networks", "secrets", "configs"].contains(&section) {
        (Rank::Harmless, "no service uses it")
    } else if let Some((_, why)) = HARMLESS.iter().find(has_key) {
        (Rank::Harmless, why)
    } else {
        let advice = ADVICE.iter().find(has_key).map(|(_, advice)| *advice);
        (Rank::Difference, advice.unwrap_or("Levelhead has no such setting"))
    }
}
