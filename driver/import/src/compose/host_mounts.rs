//! Rewrites the mounts of local paths for hosts, as `local_paths` decides, and says what it did.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use driver_project::{outcome::Rank, template::Template};
use driver_sections::Build;

use super::{
    environment,
    local_paths::{LocalMount, LocalPaths, Replacement, is_outside},
    mounts::{Mount, Source},
    project::Project,
};
use crate::{document::Value, names};

/// A volume at such a folder only keeps a mount of the code from hiding the image's packages.
const PACKAGES: [&str; 3] = [".venv", "node_modules", "vendor"];

/// The mounts of one group.
#[derive(Default)]
pub(super) struct OnHost<'a> {
    pub(super) mounts: Vec<Mount<'a>>,
    pub(super) files: BTreeSet<PathBuf>,
    pub(super) secrets: BTreeMap<String, Value>,
}

pub(super) struct Mover<'a> {
    project: &'a Project<'a>,
    paths: LocalPaths<'a>,
    /// The volume of each folder of data. Services that shared the folder share the volume.
    volumes: BTreeMap<PathBuf, String>,
}

impl<'a> Mover<'a> {
    /// `all` has the mounts of each service, and `taken` the names of the declared volumes.
    pub(super) fn new(
        project: &'a Project<'a>,
        builds: &[Option<Build>],
        all: &[Vec<Mount<'a>>],
        taken: &[&str],
    ) -> Self {
        let paths = LocalPaths::new(project, builds);
        let mut mover = Self { project, paths, volumes: BTreeMap::new() };
        let local: Vec<_> = all.iter().flatten().filter_map(|mount| mover.local(mount)).collect();
        let data: Vec<_> = local.iter().filter(|mount| mover.paths.is_data(mount)).collect();
        let mut folders = BTreeSet::new();
        for mount in local.iter().filter(|mount| !mover.paths.is_file(mount)) {
            if data.iter().any(|folder| mount.source.starts_with(&folder.source)) {
                folders.extend(mount.source.to_str());
            }
        }
        for (folder, name) in names::assign(&Vec::from_iter(folders), taken) {
            mover.volumes.insert(folder.into(), name);
            mover.paths.data_folders.insert(folder.into());
        }
        mover
    }

    fn local(&self, mount: &Mount<'_>) -> Option<LocalMount> {
        let Source::Bind(written) = &mount.source else { return None };
        let source = self.paths.source(written)?;
        Some(LocalMount { source, target: mount.path.value().into(), read_only: mount.read_only })
    }

    pub(super) fn convert(&self, mounts: Vec<Mount<'a>>, build: Option<&Build>) -> OnHost<'a> {
        let mut moved = OnHost::default();
        let targets: Vec<PathBuf> = mounts.iter().map(|mount| mount.path.value().into()).collect();
        let mut has_code_in_image = false;
        for mount in mounts {
            let Some(local) = self.local(&mount) else {
                moved.mounts.push(mount);
                continue;
            };
            if self.volumes.contains_key(&local.source) {
                moved.mounts.extend(self.as_volumes(&mount, &local, &targets));
                continue;
            }
            let shown = shown(&local.source);
            match self.paths.replacement(&local, build, moved.files.len()) {
                Replacement::Image => {
                    mount.item.note(format!(
                        "`{shown}` is taken for code, which comes from the image; if the program \
                         keeps data there, give that folder a volume in `boot.volumes`"
                    ));
                    has_code_in_image = true;
                }
                Replacement::Secret => {
                    mount
                        .item
                        .note(format!("`{shown}` is sent as a secret, in `boot.secret_files`"));
                    let path = Template::literal(shown);
                    let secret = environment::secret_file(self.project, &path, mount.item);
                    moved.secrets.insert(mount.path.value(), secret);
                }
                Replacement::Files(entries) => {
                    // Each version has its own copy, so a write should fail instead of getting lost.
                    // The engine cannot create a mount point in a read-only mount, though.
                    let inner = targets.iter().filter(|path| path.starts_with(&local.target));
                    let read_only = mount.read_only || inner.count() == 1;
                    mount.item.note(note_of_files(&local, &entries, read_only));
                    moved.files.extend(entries);
                    let source = Source::Bind(Template::literal(shown));
                    moved.mounts.push(Mount { source, read_only, ..mount });
                }
                Replacement::Nothing(advice) => {
                    mount.item.note_as(Rank::Action, format!("`{shown}` is not mounted: {advice}"));
                }
            }
        }
        moved.mounts.retain(|mount| {
            let path = PathBuf::from(mount.path.value());
            let hides_packages = matches!(mount.source, Source::Anonymous)
                && PACKAGES.iter().any(|name| path.ends_with(name))
                && has_code_in_image;
            if hides_packages {
                mount
                    .item
                    .note_as(Rank::Harmless, "not needed, because the image has the packages");
            }
            !hides_packages
        });
        moved
    }

    /// The volume of a folder, and those of the folders in it that other services mount.
    fn as_volumes(
        &self,
        mount: &Mount<'a>,
        local: &LocalMount,
        targets: &[PathBuf],
    ) -> Vec<Mount<'a>> {
        let mut mounts = Vec::new();
        for (folder, name) in &self.volumes {
            let Ok(rest) = folder.strip_prefix(&local.source) else { continue };
            let path = if *folder == local.source {
                mount.path.clone()
            } else if targets.contains(&local.target.join(rest)) {
                continue;
            } else {
                mount.path.edit(|path| format!("{path}/{}", rest.display()))
            };
            let guess =
                format!("`{}` is taken for data, and becomes the volume `{name}`", shown(folder));
            if self.paths.is_filled(folder) {
                let advice = "it starts with the image's files, so copy your own with \
                              `levelhead cp`; if they are code, use `boot.files` and `boot.mounts`";
                mount.item.note_as(Rank::Action, format!("{guess}; {advice}"));
            } else {
                mount.item.note(guess);
            }
            let source = Source::Volume(name.clone());
            mounts.push(Mount { source, path, options: Vec::new(), ..*mount });
        }
        mounts
    }
}

fn note_of_files(local: &LocalMount, entries: &[PathBuf], read_only: bool) -> String {
    let mut note = format!("`{}` is sent with each deploy", shown(&local.source));
    if !entries.contains(&local.source) {
        note += " without untracked secrets and ignored files, so add new files to `boot.files`";
    }
    if !local.read_only {
        note +=
            if read_only { "; it is now read-only" } else { "; writes do not outlast a deploy" };
        note += ", so give any data in it a volume in `boot.volumes`";
    }
    note
}

/// A source as `boot.mounts` has it.
fn shown(source: &Path) -> String {
    let start = if is_outside(source) { "" } else { "./" };
    format!("{start}{}", source.display()).trim_end_matches('/').to_owned()
}
