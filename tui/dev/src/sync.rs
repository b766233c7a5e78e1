//! Packs the saved files of a group's `sync` for its containers.

use std::{
    io,
    path::{Path, PathBuf},
};

use driver_sections::SyncRule;
use executor_source::{scan::normalized, watch::Patterns};

use crate::index::Paths;

#[derive(Clone, Debug)]
pub struct Rule {
    pub patterns: Patterns,
    from: PathBuf,
    written: SyncRule,
}

/// The work for one container.
#[derive(Debug, Default)]
pub struct Batch {
    /// A tar archive to unpack at the root. It is empty if no file is to be copied.
    pub archive: Vec<u8>,
    /// The paths to delete in the container.
    pub deleted: Vec<String>,
    pub commands: Vec<Vec<String>>,
    pub restarts: bool,
}

impl Rule {
    /// `base` is the real path of the project's folder.
    pub fn new(base: &Path, written: &SyncRule) -> io::Result<Self> {
        let mut texts = written.files.clone();
        if texts.iter().all(|text| text.starts_with('!')) {
            texts.insert(0, format!("./{}", written.from.replace('[', "\\[")));
        }
        let patterns = Patterns::new(base, &texts).map_err(io::Error::other)?;
        Ok(Self { patterns, from: normalized(&base.join(&written.from)), written: written.clone() })
    }

    /// The path of `file` in the container, if the rule copies it.
    pub fn target_of(&self, file: &Path) -> Option<PathBuf> {
        let below = file.strip_prefix(&self.from).ok()?;
        let to = Path::new(&self.written.to);
        let target = if !below.as_os_str().is_empty() {
            to.join(below)
        } else if self.written.to.ends_with('/') {
            to.join(file.file_name()?)
        } else {
            to.to_owned()
        };
        self.patterns.matches(file).then_some(target)
    }
}

/// `None` if no rule copies one of `files`.
pub fn batch(rules: &[Rule], files: &Paths) -> io::Result<Option<Batch>> {
    let mut batch = Batch::default();
    let mut archive = tar::Builder::new(Vec::new());
    archive.follow_symlinks(false);
    archive.sparse(false);
    let mut is_used = false;
    for rule in rules {
        let mut has_files = false;
        for file in files {
            let Some(target) = rule.target_of(file) else { continue };
            has_files = true;
            if file.symlink_metadata().is_ok() {
                archive.append_path_with_name(file, target.strip_prefix("/").unwrap_or(&target))?;
            } else {
                batch.deleted.push(target.display().to_string());
            }
        }
        is_used |= has_files;
        batch.restarts |= has_files && rule.written.restarts;
        if has_files && !rule.written.command.is_empty() {
            batch.commands.push(rule.written.command.clone());
        }
    }
    if !archive.get_ref().is_empty() {
        batch.archive = archive.into_inner()?;
    }
    Ok(is_used.then_some(batch))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn files_go_to_their_targets_and_deleted_ones_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        let base = dir.path();
        fs::create_dir(base.join("src")).unwrap();
        for name in ["src/a b.py", "src/a.md", "app.conf"] {
            fs::write(base.join(name), name).unwrap();
        }
        let rule = |from: &str, to: &str, restarts| {
            let files = vec!["!*.md".to_owned()];
            let written =
                SyncRule { from: from.into(), to: to.into(), files, restarts, command: Vec::new() };
            Rule::new(base, &written).unwrap()
        };
        let rules = [rule("./src", "/app", false), rule("app.conf", "/etc/", true)];
        let of = |names: &[&str]| {
            batch(&rules, &names.iter().map(|name| base.join(name)).collect()).unwrap()
        };
        let names = |batch: &Batch| -> Vec<String> {
            let mut archive = tar::Archive::new(&batch.archive[..]);
            let entries = archive.entries().unwrap();
            entries.map(|entry| entry.unwrap().path().unwrap().display().to_string()).collect()
        };

        let code = of(&["src/a b.py", "src/a.md", "src/gone.py"]).unwrap();
        assert_eq!(names(&code), ["app/a b.py"]);
        assert_eq!(code.deleted, ["/app/gone.py"]);
        assert!(!code.restarts);
        let settings = of(&["app.conf"]).unwrap();
        assert_eq!(names(&settings), ["etc/app.conf"]);
        assert!(settings.restarts);
        assert!(of(&["src/a.md", "other.py"]).is_none());
    }
}
