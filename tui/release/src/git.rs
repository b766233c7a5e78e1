//! Asks git about a working copy.

use std::{
    collections::BTreeSet,
    ffi::OsStr,
    io,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use reconciler_core::release::ReleaseNote;

/// The mode of a submodule in the index.
const SUBMODULE: &[u8] = b"160000";

#[derive(Debug, thiserror::Error)]
pub(crate) enum GitError {
    #[error("the folder is in no repository")]
    NoRepository,
    #[error("cannot run git: {0}")]
    Start(#[from] io::Error),
    #[error("git failed: {first_line}")]
    Failed { first_line: String },
}

/// The entries that git tracks in a folder, by their paths below it.
#[derive(Default)]
pub(crate) struct Tracked {
    /// Includes the files of submodules.
    pub(crate) files: BTreeSet<PathBuf>,
    pub(crate) unfetched_submodules: Vec<PathBuf>,
}

impl Tracked {
    pub(crate) fn of(dir: &Path) -> Result<Self, GitError> {
        let mut tracked = Self::default();
        let mut repositories = vec![PathBuf::new()];
        while let Some(repository) = repositories.pop() {
            let index = git(&dir.join(&repository), &["ls-files", "-z", "--stage"])?;
            for entry in index.split(|byte| *byte == 0) {
                let Some(name) = entry.splitn(2, |byte| *byte == b'\t').nth(1) else { continue };
                let path = repository.join(OsStr::from_bytes(name));
                if !entry.starts_with(SUBMODULE) {
                    tracked.files.insert(path);
                } else if name != b"./" && dir.join(&path).join(".git").exists() {
                    repositories.push(path);
                } else {
                    tracked.unfetched_submodules.push(path);
                }
            }
        }
        Ok(tracked)
    }
}

/// The files below `dir` that git tracks. There are none outside a repository, or without git.
pub fn tracked_files(dir: &Path) -> Vec<PathBuf> {
    Vec::from_iter(Tracked::of(&dir.join(".")).unwrap_or_default().files)
}

/// The tracked entries below `dir` that differ from `HEAD`.
pub(crate) fn uncommitted(dir: &Path) -> Result<Vec<PathBuf>, GitError> {
    let prefix = git(dir, &["rev-parse", "--show-prefix"])?;
    let status = git(dir, &["status", "--porcelain", "-z", "--no-renames", "-uno", "--", "."])?;
    // An entry has two letters, a space, and the path from the top of the repository.
    let start = "XY ".len() + prefix.trim_ascii_end().len();
    let names = status.split(|byte| *byte == 0).filter_map(|entry| entry.get(start..));
    Ok(names.map(|name| PathBuf::from(OsStr::from_bytes(name))).collect())
}

/// Notes the commit of `HEAD`, with `-dirty` if files differ from it. Does nothing without git.
pub(crate) fn note_commit(dir: &Path, note: &mut ReleaseNote) {
    let Ok(log) = git(dir, &["rev-list", "--timestamp", "--max-count=500", "HEAD", "--"]) else {
        return;
    };
    let log = String::from_utf8_lossy(&log);
    let commits = || log.lines().filter_map(|line| line.split_once(' '));
    let Some((time, head)) = commits().next() else { return };
    let status = git(dir, &["status", "--porcelain", "--", "."]);
    let is_dirty = status.is_ok_and(|status| !status.is_empty());
    note.commit = Some(format!("{head:.8}{}", if is_dirty { "-dirty" } else { "" }));
    note.committed_at = time.parse().ok();
    note.ancestors = commits().map(|(_, hash)| format!("{hash:.8}")).collect();
    // A shallow clone lists no parent, but its commit still names them.
    if note.ancestors.len() == 1
        && let Ok(commit) = git(dir, &["cat-file", "commit", "HEAD"])
    {
        // tidy: reads the headers of a git commit
        let commit = String::from_utf8_lossy(&commit);
        let headers = commit.lines().take_while(|line| !line.is_empty());
        let parents = headers.filter_map(|line| line.strip_prefix("parent "));
        note.ancestors.extend(parents.map(|hash| format!("{hash:.8}")));
    }
}

fn git(dir: &Path, args: &[&str]) -> Result<Vec<u8>, GitError> {
    let dir = dir.canonicalize()?;
    if !dir.ancestors().any(|dir| dir.join(".git").exists()) {
        return Err(GitError::NoRepository);
    }
    let mut git = Command::new("git");
    // A hook gets these, and they are wrong in any folder but its own.
    git.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE").env_remove("GIT_INDEX_FILE");
    git.arg("--no-optional-locks").args(args).current_dir(&dir).stdin(Stdio::null());
    let output = git.output()?;
    if output.status.success() {
        return Ok(output.stdout);
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    Err(GitError::Failed { first_line: errors.lines().next().unwrap_or_default().to_owned() })
}
