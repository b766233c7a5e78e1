//! The texts about written files: in a plan, in a refusal, and after a first deploy.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use driver_protocol::{Plan, Refusal, RefusalKind, refusal::refuse};
use executor_plugin::{ContainerFiles, Warning};
use executor_util::disk::byte_size;
use reconciler_core::{
    desired::{ClusterShape, RunNodeGroupSpec},
    hazard::Hazard,
    id::GroupId,
    observed::ClusterState,
};

use super::{
    advice::{Advice, NewVolume, present_volume},
    survey::{GroupFiles, Place, by_group},
};
use crate::plan::run_notes::add_note;

/// The most volumes that one message proposes for a group.
const PROPOSED_MAX: usize = 5;

/// Names the files that the successors of nodes will lack.
pub(crate) fn add_notes(
    plan: &mut Plan,
    reports: &[Warning],
    cluster: &ClusterState,
    target: &ClusterShape,
) {
    for (name, files) in by_group(reports, cluster, target) {
        let Some(group) = target.group(name) else { continue };
        let mut notes = match files.place {
            Place::Release => Vec::from_iter(release_note(group, &files, target)),
            Place::Container => container_notes(group, &files, target),
            Place::Pod => Vec::from_iter(pod_note(&files)),
        };
        if let Some(slot) = &files.unknown {
            notes.push(format!("Warning: the files that {slot} wrote could not be listed."));
        }
        for note in notes {
            add_note(plan, name, note);
        }
    }
}

fn release_note(
    group: &RunNodeGroupSpec,
    files: &GroupFiles,
    target: &ClusterShape,
) -> Option<String> {
    let written = &files.folders;
    let path = written.largest()?;

    let mounts = group.spec.volume_mounts();
    let mut homes = mounts.iter().filter_map(|mount| target.volume(&mount.name)?.site.as_ref());
    if let Some(host) = &files.host
        && homes.any(|home| home != host)
    {
        return Some(format!(
            "Warning: its volume is on another host, so these files stay on {host}: {written}. To keep \
             them, first copy them to a node of that host with `levelhead cp`."
        ));
    }

    Some(format!(
        "Warning: its nodes wrote files that the new release will lack: {written}. To keep them, give \
         each path a volume: {}.",
        example(group, files, path, target)
    ))
}

fn pod_note(files: &GroupFiles) -> Option<String> {
    Some(format!(
        "Warning: {} wrote files that are deleted with its Pod: {}. Save them with \
         `levelhead cp` first, and give their folder a volume in `boot.volumes`.",
        files.slot.as_ref()?,
        files.folders
    ))
}

fn container_notes(
    group: &RunNodeGroupSpec,
    files: &GroupFiles,
    target: &ClusterShape,
) -> Vec<String> {
    let limit = byte_size(ContainerFiles::KEPT_BYTES_MAX);
    let lacking = files.lacking();
    let mut notes = Vec::new();
    if !lacking.is_empty() {
        notes.push(format!(
            "Warning: its containers wrote files that the new ones will lack: {lacking}. They are \
             archived on their machine, up to {limit} for each slot."
        ));
    }

    if !files.over_limit.is_empty() {
        let slots = files.over_limit.join(", ");
        notes.push(format!("Warning: {slots} wrote more than that. The rest will be deleted."));
    } else if files.is_partial {
        notes.push(format!(
            "Warning: not all files in its containers could be measured, so it is unknown whether a \
             database is among them. Outside volumes, those beyond {limit} for each slot will be deleted."
        ));
    }

    for (kind, paths) in [("folder", &files.folders), ("file", &files.beside_code)] {
        if let Some(path) = paths.largest() {
            let example = example(group, files, path, target);
            notes.push(format!("To keep using them, give each {kind} a volume: {example}."));
        }
    }

    if !files.for_volumes.is_empty() {
        notes.push(format!(
            "A new volume starts with the files that its containers wrote: {}. If the volume is \
             shared and gets a database, run `levelhead stop {}` first. If it already has \
             content, they may only be archived.",
            files.for_volumes, group.group
        ));
    }
    notes
}

/// The keys that give `path` a volume, as part of a sentence.
fn example(
    group: &RunNodeGroupSpec,
    files: &GroupFiles,
    path: &str,
    target: &ClusterShape,
) -> String {
    let mut advice = Advice::new(target);
    let (NewVolume { name, access, host }, entry) = advice.keep(group, files, path);
    let host = host.as_ref().map(|host| format!(" and `host = \"{host}\"`")).unwrap_or_default();
    format!("`boot.volumes = [{entry}]`, and `[volume.{name}]` with `access = \"{access}\"`{host}")
}

/// Refuses a change that leaves a database behind. `way_past` says how to overrule that.
pub(crate) fn check_databases(
    reports: &[Warning],
    cluster: &ClusterState,
    target: &ClusterShape,
    way_past: &str,
) -> Result<(), Refusal> {
    let mut groups = by_group(reports, cluster, target);
    if let Some(slot) = groups.values().find_map(|files| files.unknown.as_ref()) {
        let message = format!("cannot tell whether {slot} has a database outside its volumes");
        let hint =
            format!("try again; the driver's log has the cause; to go on anyway, {way_past}");
        return Err(refuse(RefusalKind::Forbidden, message).with_hint(hint));
    }

    // A search that was cut short has found so many files that they must be data.
    groups.retain(|_, files| {
        !files.databases.is_empty() || (files.is_partial && !files.lacking().is_empty())
    });
    if groups.is_empty() {
        return Ok(());
    }

    let names: Vec<_> = groups.keys().map(|name| name.as_str()).collect();
    let message = format!("this deploy would leave a database of {} behind", names.join(", "));
    let advice = report(&groups, target);
    Err(Refusal::hazard(Hazard::DatabaseLeftBehind, message, advice, "give it a volume"))
}

/// The lines that list the files of new groups, whose nodes have just got ready.
pub fn after_first_deploy(
    reports: &[Warning],
    cluster: &ClusterState,
    live: &ClusterShape,
) -> Vec<String> {
    let mut groups = by_group(reports, cluster, live);
    groups.retain(|_, files| !files.lacking().is_empty());
    if groups.is_empty() {
        return Vec::new();
    }

    let mut lines = vec!["warning: the next release will start without these files".to_owned()];
    lines.extend(report(&groups, live));
    lines
}

/// Names the files of `groups`, and says how to keep them.
fn report(groups: &BTreeMap<&GroupId, GroupFiles>, target: &ClusterShape) -> Vec<String> {
    // Groups that run from one directory have the same files.
    let mut writers: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    let mut advice = Advice::new(target);
    let mut steps = Vec::new();
    for (name, files) in groups {
        let Some(group) = target.group(name) else { continue };
        writers.entry(summary(files)).or_default().push(name.as_str());
        steps.extend(propose(&mut advice, group, files));
    }

    let mut lines = Vec::new();
    for (summary, names) in writers {
        lines.push(format!("{} wrote {summary}", names.join(", ")));
    }
    let keys = advice.lines();
    if !keys.is_empty() {
        let heading =
            "to keep them, add this to the cluster file; a new volume starts with those files:";
        lines.push(heading.to_owned());
    }
    [lines, keys, steps].concat()
}

fn summary(files: &GroupFiles) -> String {
    let lacking = files.lacking();
    let GroupFiles { databases, .. } = files;
    if databases.is_empty() {
        let doubt = if files.is_partial { ", too many to search for a database" } else { "" };
        return format!("files outside volumes{doubt}: {lacking}");
    }
    if databases.paths().eq(lacking.paths()) {
        return format!("a database outside volumes: {databases}");
    }
    format!("files outside volumes: {lacking}, with the database {databases}")
}

/// Proposes volumes for the databases of `group`, or else for its largest path. Returns the further steps.
fn propose<'a>(
    advice: &mut Advice<'a>,
    group: &'a RunNodeGroupSpec,
    files: &GroupFiles,
) -> BTreeSet<String> {
    let lacking = files.lacking();
    let mut paths = BTreeSet::new();
    for database in files.databases.paths() {
        let folder = lacking.paths().find(|path| Path::new(database).starts_with(path));
        paths.insert(folder.unwrap_or(database));
    }
    if paths.is_empty() {
        paths.extend(lacking.largest());
    }

    let name = &group.group;
    let node = files.slot.as_ref().map_or_else(|| name.to_string(), ToString::to_string);
    let mut steps = BTreeSet::new();
    for path in paths.into_iter().take(PROPOSED_MAX) {
        let source = shell_words::quote(&format!("{node}:{path}")).into_owned();
        let save = format!("save it with `levelhead cp {source} .`");
        if let Some(mount) = present_volume(group, path) {
            let volume = mount.name;
            steps.insert(format!(
                "the volume `{volume}` does not get the copy of {node}, which is on another host or \
                 has replaced its link; {save}"
            ));
        } else if files.is_moving || files.place == Place::Pod {
            steps.insert(format!(
                "no volume can start with the files of {node}: {save}, give its folder a volume, and \
                 copy it back after a deploy with --force"
            ));
        } else {
            advice.keep(group, files, path);
            if files.place == Place::Container && advice.is_shared(path) {
                steps.insert(format!(
                    "run `levelhead stop {name}` before that deploy and `levelhead start {name}` after \
                     it, so that no write is missed"
                ));
            }
        }
    }
    steps
}
