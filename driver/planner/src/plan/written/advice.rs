//! The lines of a cluster file that give written files a volume.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use executor_plugin::KeptPath;
use reconciler_core::{
    desired::{ClusterShape, RunNodeGroupSpec, VolumeMount},
    id::GroupId,
    release::same_directory,
};
use serde_json::Value;

use super::survey::{GroupFiles, Place};
use crate::plan::release_notes::links;

/// A volume that is to be declared.
struct NewVolume {
    name: String,
    access: &'static str,
    host: Option<String>,
}

/// The volumes that one message proposes. Groups that have written to one path get the same volume.
pub(super) struct Advice<'a> {
    target: &'a ClusterShape,
    /// By path.
    volumes: BTreeMap<String, NewVolume>,
    /// The new entries of each group's `boot.volumes`.
    entries: BTreeMap<&'a GroupId, BTreeSet<String>>,
}

impl<'a> Advice<'a> {
    pub(super) const fn new(target: &'a ClusterShape) -> Self {
        Self { target, volumes: BTreeMap::new(), entries: BTreeMap::new() }
    }

    /// Proposes a volume for `path`, which is one of the paths of `files`.
    pub(super) fn keep(&mut self, group: &'a RunNodeGroupSpec, files: &GroupFiles, path: &str) {
        // With a single writer, the old container stops before its files are copied.
        let is_alone =
            files.place == Place::Container && group.count == 1 && !self.volumes.contains_key(path);
        let access = if is_alone { "single" } else { "shared" };
        let name = self.name_for(path);

        let is_file = files.beside_code.paths().any(|file| file == path);
        let entry = quoted(&format!("{name}:{path}{}", if is_file { ":file" } else { "" }));
        self.entries.entry(&group.group).or_default().insert(entry.clone());

        // A job that has not run yet uses the same files, and would get an empty database of its own.
        for other in self.target.groups() {
            if files.place == Place::Release && same_directory(&other.spec, &group.spec) {
                self.entries.entry(&other.group).or_default().insert(entry.clone());
            }
        }

        let volume = NewVolume { name, access, host: files.host.clone() };
        self.volumes.insert(path.to_owned(), volume);
    }

    /// The volume that another group has at `path`, or else a name that no volume has.
    fn name_for(&self, path: &str) -> String {
        if let Some(volume) = self.volumes.get(path) {
            return volume.name.clone();
        }
        if let Some(name) = self.target.groups().find_map(|group| links(&group.spec).remove(path)) {
            return name.to_string();
        }

        let words: Vec<_> = path
            .split(|letter: char| !letter.is_ascii_alphanumeric())
            .filter(|word| !word.is_empty())
            .collect();
        let taken = self.target.resources().len() + self.volumes.len();
        let numbered = (1..=taken + 1).map(|number| format!("files{number}"));
        let mut names = [words.join("-").to_lowercase()].into_iter().chain(numbered);
        let is_free = |name: &String| {
            name.parse().is_ok_and(|name| self.target.volume(&name).is_none())
                && self.volumes.values().all(|volume| volume.name != *name)
        };
        names.find(is_free).unwrap_or_default()
    }

    /// The text for the cluster file. A group's list replaces that of its template, so it is complete.
    pub(super) fn lines(&self) -> Vec<String> {
        let mut lists: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (name, new) in &self.entries {
            let present = self.target.group(name).map(|group| group.spec.volume_mounts());
            let mut entries: Vec<_> = present.iter().flatten().map(present_entry).collect();
            entries.extend(new.iter().cloned());
            lists.entry(entries.join(", ")).or_default().push(format!("[group.{name}]"));
        }

        let mut lines = Vec::new();
        for (list, tables) in lists {
            let template = if tables.len() > 1 { ", or in their template" } else { "" };
            lines.push(format!("  # in {}{template}", tables.join(", ")));
            lines.push(format!("  boot.volumes = [{list}]"));
        }

        for NewVolume { name, access, host } in self.volumes.values() {
            if name.parse().is_ok_and(|name| self.target.volume(&name).is_some()) {
                continue;
            }
            lines.push(format!("  [volume.{name}]"));
            lines.push(format!("  access = \"{access}\""));
            lines.extend(host.iter().map(|host| format!("  host = {}", quoted(host))));
        }
        lines
    }

    /// True if several nodes will write to the volume for `path`.
    pub(super) fn is_shared(&self, path: &str) -> bool {
        self.volumes.get(path).is_some_and(|volume| volume.access == "shared")
    }
}

/// The volume that `group` has for `path` already.
pub(super) fn present_volume(group: &RunNodeGroupSpec, path: &str) -> Option<VolumeMount> {
    let keeps = |mount: &VolumeMount| {
        KeptPath::of(mount).is_some_and(|kept| kept.contains(Path::new(path)))
    };
    group.spec.volume_mounts().into_iter().find(keeps)
}

fn present_entry(mount: &VolumeMount) -> String {
    if let Some(file) = &mount.file {
        return quoted(&format!("{}:{file}:file", mount.name));
    }
    let path = mount.path.as_ref().map(|path| format!(":{path}")).unwrap_or_default();
    quoted(&format!("{}{path}{}", mount.name, if mount.read_only { ":ro" } else { "" }))
}

pub(super) fn quoted(text: &str) -> String {
    Value::from(text).to_string()
}
