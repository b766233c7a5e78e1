//! The notes of a plan about retries, secrets that become empty, and files that stay behind.

use std::collections::BTreeMap;

use driver_protocol::Plan;
use executor_plugin::{ContainerFiles, Replaced, Warning, Written, WrittenFiles};
use executor_util::disk::byte_size;
use reconciler_core::{
    desired::{ClusterShape, NodeSpec},
    fold::Fact,
    id::{GroupId, ProviderName, ResourceName},
    observed::ClusterState,
    tree::CollectTree as _,
};

use super::run_notes::add_note;

pub(super) fn add_retries(plan: &mut Plan, retries: &[Fact]) {
    let mut slots: BTreeMap<&GroupId, usize> = BTreeMap::new();
    for fact in retries {
        if let Fact::ReleasedSlot(slot) = fact {
            *slots.entry(&slot.group).or_default() += 1;
        } else if let Fact::ReleasedGroup(group) = fact {
            add_note(plan, group, "This retries its failed update.".to_owned());
        }
    }
    for (group, count) in slots {
        let nodes = if count == 1 { "node that is" } else { "nodes that are" };
        add_note(plan, group, format!("This retries {count} {nodes} on hold after a failure."));
    }
}

/// An empty value is no credential, so the variable turns from a secret into a plain one.
pub(super) fn add_emptied_secrets(plan: &mut Plan, base: &ClusterShape, target: &ClusterShape) {
    for group in target.groups() {
        let Some(before) = base.group(&group.group) else { continue };
        let boot = &group.spec.boot;
        let lost =
            before.spec.boot.secret_env.keys().filter(|name| !boot.secret_env.contains_key(*name));
        for name in lost {
            let note = match (boot.env.get(name), name.strip_prefix("LEVELHEAD_SECRET_")) {
                (Some(value), _) if value.trim().is_empty() => {
                    format!("Warning: {name} becomes empty.")
                }
                (None, Some(name)) => {
                    format!("Warning: {name} becomes empty, or is no longer used.")
                }
                _ => continue,
            };
            add_note(plan, &group.group, note);
        }
    }
}

/// Names the files that nodes wrote into a release which their group is about to leave.
pub(super) fn add_written_files(
    plan: &mut Plan,
    warnings: &[Warning],
    cluster: &ClusterState,
    target: &ClusterShape,
) {
    let mut unlinked: BTreeMap<&GroupId, WrittenFiles> = BTreeMap::new();
    let mut elsewhere: BTreeMap<(&GroupId, String), WrittenFiles> = BTreeMap::new();
    let mut hosts: BTreeMap<&GroupId, String> = BTreeMap::new();
    for warning in warnings {
        let Some(Written::InUse(files)) = &warning.written else { continue };
        let Some(node) = cluster.record(&warning.slot) else { continue };
        let Some(next) = target.group(&warning.slot.group).filter(|next| next.count > 0) else {
            continue;
        };
        let host = node.spec.location().and_then(|at| at.site);
        let links = links(&next.spec);
        let mut homes = links.values().filter_map(|name| target.volume(name)?.site.as_ref());
        if let Some(host) = host.clone().filter(|host| homes.any(|home| home != host)) {
            elsewhere.entry((&next.group, host)).or_default().add(files.clone());
        } else if has_other_directory(&node.spec, &next.spec) {
            let kept: Vec<_> = links.keys().map(String::as_str).collect();
            let lacking = files.without(&kept);
            hosts.extend(lacking.largest().and(host).map(|host| (&next.group, host)));
            unlinked.entry(&next.group).or_default().add(lacking);
        }
    }
    for (group, files) in unlinked {
        let Some(path) = files.largest() else { continue };
        let name = volume_name(path, target);
        let entry = serde_json::Value::from(format!("{name}:{path}"));
        let host =
            hosts.get(group).map(|host| format!(" and `host = \"{host}\"`")).unwrap_or_default();
        let note = format!(
            "Warning: its nodes wrote files that the new release will lack: {files}. To keep them, give \
             each path a volume: `boot.volumes = [{entry}]`, and `[volume.{name}]` with \
             `access = \"shared\"`{host}."
        );
        add_note(plan, group, note);
    }
    for ((group, host), files) in
        elsewhere.into_iter().filter(|(_, files)| files.largest().is_some())
    {
        let note = format!(
            "Warning: its volume is on another host, so these files stay on {host}: {files}. To keep \
             them, first copy them to a node of that host with `levelhead cp`."
        );
        add_note(plan, group, note);
    }
}

/// The containers that `target` replaces with another revision.
pub(super) fn replaced_containers(
    cluster: &ClusterState,
    target: &ClusterShape,
) -> BTreeMap<ProviderName, Vec<Replaced>> {
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for node in cluster.groups().flat_map(|(_, group)| group.records()) {
        if node.spec.shape.image.is_some()
            && node.outage().is_none()
            && cluster.providers().get(&node.spec.provider).is_none_or(|seen| !seen.is_blind())
            && let Some(lease) = node.stage.lease()
            && let Some(next) = target.group(&node.slot.group)
            && next.count > 0
            && next.revision != node.revision
        {
            let mut mounts = next.spec.volume_mounts();
            mounts.retain(|mount| !mount.read_only && can_fill(&node.spec, &mount.name, target));
            all.entry(node.spec.provider.clone()).or_default().push(Replaced {
                slot: node.slot.clone(),
                lease: lease.clone(),
                volumes: mounts.into_iter().filter_map(|mount| mount.path).collect(),
            });
        }
    }
    all
}

/// True if `volume` belongs to the run, and is on the machine of `node`.
fn can_fill(node: &NodeSpec, volume: &ResourceName, target: &ClusterShape) -> bool {
    let host = node.location().and_then(|at| at.site);
    target.volume(volume).is_some_and(|volume| {
        !volume.external
            && volume.provider == node.provider
            && (volume.site.is_none() || volume.site == host)
    })
}

/// The files in the replaced containers of one group.
#[derive(Default)]
struct GroupFiles {
    files: ContainerFiles,
    /// The slots that have more than is kept.
    over_limit: Vec<String>,
    host: Option<String>,
}

/// Names the files that nodes wrote into containers which are about to be replaced.
pub(super) fn add_container_files(
    plan: &mut Plan,
    warnings: &[Warning],
    cluster: &ClusterState,
    target: &ClusterShape,
) {
    let mut groups: BTreeMap<&GroupId, GroupFiles> = BTreeMap::new();
    for warning in warnings {
        if let Some(Written::InPod(files)) = &warning.written {
            let slot = &warning.slot;
            let note = format!(
                "Warning: {slot} wrote files that are deleted with its Pod: {files}. Save them with \
                 `levelhead cp` first, and give their folder a volume in `boot.volumes`."
            );
            add_note(plan, &slot.group, note);
        }
        let Some(Written::InContainer(files)) = &warning.written else { continue };
        let group = groups.entry(&warning.slot.group).or_default();
        group.files.for_volumes.add(files.for_volumes.clone());
        group.files.folders.add(files.folders.clone());
        group.files.beside_code.add(files.beside_code.clone());
        group.files.is_partial |= files.is_partial;
        if files.folders.bytes() + files.beside_code.bytes() > ContainerFiles::KEPT_BYTES_MAX {
            group.over_limit.push(warning.slot.to_string());
        }
        if !files.folders.is_empty() {
            group.host = cluster.record(&warning.slot).and_then(|node| node.spec.location()?.site);
        }
    }
    for (group, files) in groups {
        for note in container_notes(group, &files, target) {
            add_note(plan, group, note);
        }
    }
}

fn container_notes(group: &GroupId, found: &GroupFiles, target: &ClusterShape) -> Vec<String> {
    let GroupFiles { files, over_limit, host } = found;
    let limit = byte_size(ContainerFiles::KEPT_BYTES_MAX);
    let mut lacking = files.folders.clone();
    lacking.add(files.beside_code.clone());
    let mut notes = Vec::new();
    if !lacking.is_empty() {
        notes.push(format!(
            "Warning: its containers wrote files that the new ones will lack: {lacking}. They are \
             archived on their machine, up to {limit} for each slot."
        ));
    }
    if !over_limit.is_empty() {
        let slots = over_limit.join(", ");
        notes.push(format!("Warning: {slots} wrote more than that. The rest will be deleted."));
    } else if files.is_partial {
        notes.push(format!(
            "Warning: not all files in its containers could be measured. Outside volumes, those \
             beyond {limit} for each slot will be deleted."
        ));
    }
    if let Some(path) = files.folders.largest() {
        let name = volume_name(path, target);
        let entry = serde_json::Value::from(format!("{name}:{path}"));
        // With a single writer, the old node stops before its files are copied.
        let is_alone = target.group(group).is_some_and(|group| group.count == 1);
        let access = if is_alone { "single" } else { "shared" };
        let host =
            host.as_ref().map(|host| format!(" and `host = \"{host}\"`")).unwrap_or_default();
        notes.push(format!(
            "To keep using them, give each folder a volume: `boot.volumes = [{entry}]`, and \
             `[volume.{name}]` with `access = \"{access}\"`{host}."
        ));
    }
    if let Some(path) = files.beside_code.largest() {
        notes.push(format!(
            "A container's volume is a whole folder. Keep {} in a folder without code, and give \
             that a volume.",
            path.escape_debug()
        ));
    }
    if !files.for_volumes.is_empty() {
        notes.push(format!(
            "A new volume starts with the files that its containers wrote: {}. If the volume is \
             shared and gets a database, run `levelhead stop {group}` first. If it already has \
             content, they may only be archived.",
            files.for_volumes
        ));
    }
    notes
}

/// Names the paths that will no longer lead to the volume with their files.
pub(super) fn add_changed_links(plan: &mut Plan, base: &ClusterShape, target: &ClusterShape) {
    for group in target.groups().filter(|group| group.count > 0) {
        let Some(before) =
            base.group(&group.group).filter(|before| before.revision != group.revision)
        else {
            continue;
        };
        let after = links(&group.spec);
        for (path, volume) in links(&before.spec) {
            if after.get(&path) != Some(&volume) {
                let note = format!(
                    "Warning: {path} will no longer lead to the volume `{volume}`, where its files stay."
                );
                add_note(plan, &group.group, note);
            }
        }
    }
}

/// The volumes that are linked into the release, by their paths.
fn links(spec: &NodeSpec) -> BTreeMap<String, ResourceName> {
    let mounts = spec.volume_mounts().into_iter();
    mounts
        .filter_map(|mount| Some((mount.path.filter(|path| !path.starts_with('/'))?, mount.name)))
        .collect_tree()
}

/// The volume that another group has at `path`, or else a name that no volume has.
fn volume_name(path: &str, target: &ClusterShape) -> String {
    if let Some(name) = target.groups().find_map(|group| links(&group.spec).remove(path)) {
        return name.to_string();
    }
    let words: Vec<_> = path
        .split(|letter: char| !letter.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty())
        .collect();
    let numbered = (1..=target.resources().len() + 1).map(|number| format!("files{number}"));
    let mut names = [words.join("-").to_lowercase()].into_iter().chain(numbered);
    names
        .find(|name| name.parse().is_ok_and(|name| target.volume(&name).is_none()))
        .unwrap_or_default()
}

fn has_other_directory(old: &NodeSpec, new: &NodeSpec) -> bool {
    old.setup_identity() != new.setup_identity()
        || old.source().map(|source| source.snapshot) != new.source().map(|source| source.snapshot)
}
