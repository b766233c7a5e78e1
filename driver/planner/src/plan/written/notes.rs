//! The texts about written files: in a plan, in a refusal, and after a first deploy.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use driver_protocol::{Plan, Refusal};
use executor_plugin::{ContainerFiles, Warning};
use executor_util::disk::byte_size;
use reconciler_core::{
    desired::{ClusterShape, RunNodeGroupSpec},
    hazard::{Allowed, Hazard},
    id::GroupId,
    observed::ClusterState,
};

use super::{
    advice::{Advice, present_volume, quoted},
    survey::{GroupFiles, Place, by_group},
};
use crate::plan::run_notes::add_note;

/// The most volumes that one message proposes for a group.
const PROPOSED_MAX: usize = 5;

/// Names the files that the successors of nodes will lack, in a plan that is not refused for them.
pub(crate) fn add_notes(
    plan: &mut Plan,
    reports: &[Warning],
    cluster: &ClusterState,
    target: &ClusterShape,
) {
    for (name, files) in by_group(reports, cluster, target) {
        let mut notes = match files.place {
            Place::Release => Vec::from_iter(release_note(&files)),
            Place::Container => container_notes(name, &files),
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

fn release_note(files: &GroupFiles) -> Option<String> {
    let written = &files.folders;
    (!written.is_empty()).then(|| {
        format!("Warning: its nodes wrote files that the new release will lack: {written}.")
    })
}

fn pod_note(files: &GroupFiles) -> Option<String> {
    Some(format!(
        "Warning: {} wrote files that are deleted with its Pod: {}. Save them with \
         `levelhead cp` first, and give their folder a volume in `boot.volumes`.",
        files.slot.as_ref()?,
        files.folders
    ))
}

fn container_notes(group: &GroupId, files: &GroupFiles) -> Vec<String> {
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

/// Refuses a change that leaves written files behind. Whoever gives up a database gives up the rest too.
pub(crate) fn check(
    reports: &[Warning],
    cluster: &ClusterState,
    target: &ClusterShape,
    allowed: Allowed,
) -> Result<(), Refusal> {
    let mut groups = by_group(reports, cluster, target);
    let unknown = groups.values().find_map(|files| files.unknown.clone());
    groups.retain(|_, files| !files.databases.is_empty() || !files.lacking().is_empty());

    // A node that gave no answer, or too many files to search, may have a database.
    let may_have_database = unknown.is_some()
        || groups.values().any(|files| files.is_partial || !files.databases.is_empty());
    let (hazard, lost) = if may_have_database {
        (Hazard::DatabaseLeftBehind, "a database")
    } else {
        (Hazard::FilesLeftBehind, "files")
    };
    if allowed.contains(hazard) {
        return Ok(());
    }

    if let Some(slot) = unknown {
        let message = format!("cannot tell whether {slot} has files outside its volumes");
        let next_step = "try again; the driver's log has the cause";
        return Err(Refusal::hazard(hazard, message, Vec::new(), next_step));
    }
    if groups.is_empty() {
        return Ok(());
    }

    let names: Vec<_> = groups.keys().map(|name| name.as_str()).collect();
    let message = format!("this deploy would leave {lost} of {} behind", names.join(", "));
    let next_step = "edit the file, and run `levelhead up`";
    Err(Refusal::hazard(hazard, message, report(&groups, target), next_step))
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

    let mut lines =
        vec!["warning: the next deploy will be refused until these files have a place".to_owned()];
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
    [lines, keys, steps, scratch_lines(groups, target)].concat()
}

/// The text for the cluster file that gives up the files of `groups`, apart from their databases.
fn scratch_lines(groups: &BTreeMap<&GroupId, GroupFiles>, target: &ClusterShape) -> Vec<String> {
    let mut lines = Vec::new();
    for (name, files) in groups {
        let lacking = files.lacking();
        let has_database =
            |path: &str| files.databases.paths().any(|file| Path::new(file).starts_with(path));
        let new: Vec<_> = lacking.paths().filter(|path| !has_database(path)).collect();
        if new.is_empty() {
            continue;
        }

        let present = target.settings(name).into_iter().flat_map(|settings| &settings.scratch);
        let entries: Vec<_> = present.map(String::as_str).chain(new).map(quoted).collect();
        lines.push(format!("  # in [group.{name}]"));
        lines.push(format!("  boot.scratch = [{}]", entries.join(", ")));
    }

    if !lines.is_empty() {
        lines.insert(0, "or, for those that the program does not need again:".to_owned());
    }
    lines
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

/// Proposes volumes for the paths of `group`, its databases first. Returns the further steps.
fn propose<'a>(
    advice: &mut Advice<'a>,
    group: &'a RunNodeGroupSpec,
    files: &GroupFiles,
) -> BTreeSet<String> {
    let lacking = files.lacking();
    let mut paths: Vec<_> = lacking.paths().collect();
    for database in files.databases.paths() {
        let folder = lacking.paths().find(|path| Path::new(database).starts_with(path));
        let path = folder.unwrap_or(database);
        paths.retain(|other| *other != path);
        paths.insert(0, path);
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
                 copy it back after a deploy with `--allow`"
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
