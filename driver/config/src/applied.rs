//! Describes a loaded file to the driver: where it is, and with which inputs it was loaded.

use std::{
    collections::{BTreeMap, BTreeSet},
    os::unix::fs::MetadataExt as _,
    path::{Component, Path, PathBuf},
};

use reconciler_core::{
    desired::{AppliedInputs, ClusterShape, Origin},
    redact::MARK,
    tree::CollectTree as _,
};

use super::{
    assemble::braces::as_template,
    inputs::Inputs,
    load::{OnEdit, Resolved},
};

/// Makes `path` absolute without resolving symbolic links, as a shell shows it.
///
/// A relative path starts at `$PWD` if that is the working directory. `..` is removed.
pub fn absolute_path(path: &Path) -> PathBuf {
    let inode = |path: &Path| path.metadata().ok().map(|meta| (meta.dev(), meta.ino()));
    let is_here = |dir: &PathBuf| inode(dir).is_some() && inode(dir) == inode(Path::new("."));
    let shell = std::env::var_os("PWD").map(PathBuf::from).filter(|dir| dir.is_absolute());
    let start = shell.filter(is_here).or_else(|| std::env::current_dir().ok());
    let mut result = PathBuf::new();
    for part in start.unwrap_or_default().join(path).components() {
        if part == Component::ParentDir {
            // The parent of a link is that of its target.
            if result.is_symlink() {
                result = result.canonicalize().unwrap_or(result);
            }
            result.pop();
        } else {
            result.push(part);
        }
    }
    result
}

/// The shape of a file for a change that is no deploy: its groups keep the code that they have.
pub fn keeping_release(file: &ClusterShape) -> ClusterShape {
    let mut origin = file.origin().clone();
    origin.options.keeps_release = true;
    file.with_origin(origin)
}

impl Inputs {
    /// The inputs with which a run was last applied.
    pub fn of_applied(applied: &AppliedInputs) -> Self {
        let paths = |paths: &[String]| paths.iter().map(PathBuf::from).collect();
        Self {
            overlays: paths(&applied.overlays),
            env_files: paths(&applied.env_files),
            variables: applied.variables.clone(),
            ..Self::default()
        }
    }

    /// Like [`Self::of_applied`], for a copy of the config file at `file`. Overlays and env files
    /// that were in the directory of the applied file are taken from that of the copy.
    pub fn of_applied_elsewhere(origin: &Origin, file: &Path) -> Self {
        let (mut inputs, file) = (Self::of_applied(&origin.inputs), absolute_path(file));
        let there = origin.path.as_deref().and_then(|path| Path::new(path).parent());
        for path in inputs.overlays.iter_mut().chain(&mut inputs.env_files) {
            let within = there.and_then(|dir| path.strip_prefix(dir).ok());
            if let Some(here) = within.map(|rest| file.with_file_name(rest)) {
                *path = here;
            }
        }
        inputs
    }
}

impl Resolved {
    /// The values that the shape has from env files, also in the form that a node's spec gives them.
    #[doc(hidden)]
    pub fn env_file_values(&self) -> BTreeSet<String> {
        if self.driver.is_delivered {
            return self.loaded.shape.origin().inputs.env_file_values.clone();
        }

        let variables = self.driver.env_files.values().flat_map(BTreeMap::values);
        let values = variables.filter_map(|variable| variable.value.as_deref());
        let plain = values.filter(|value| !value.is_empty() && *value != MARK);
        plain.flat_map(|value| [value.to_owned(), as_template(value)]).collect_tree()
    }

    /// The shape to send in `Edit::File`. Its origin has the file's path
    /// and `inputs`, which must be those that it was resolved with.
    pub fn shape_to_apply(&self, inputs: &Inputs) -> ClusterShape {
        if self.driver.is_delivered {
            return self.loaded.shape.clone();
        }
        let text = |path: &PathBuf| absolute_path(path).display().to_string();
        let mut origin = self.loaded.shape.origin().clone();
        origin.path = Some(text(&self.loaded.path));
        origin.found_by_path = inputs.uuid == Some(self.loaded.shape.uuid);
        origin.inputs.overlays = inputs.overlays.iter().map(text).collect();
        origin.inputs.env_files = inputs.env_files.iter().map(text).collect();
        origin.inputs.variables.clone_from(&self.variables);
        origin.inputs.env_file_values = self.env_file_values();
        origin.options.merge = self.on_edit == OnEdit::Merge;
        self.loaded.shape.with_origin(origin)
    }
}
