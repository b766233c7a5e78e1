//! The commit that a working copy is at.

use std::{
    path::Path,
    process::{Command, Stdio},
};

/// The short hash of `HEAD`, with `-dirty` if files differ from it. `None` without git.
pub(crate) fn commit(dir: &Path) -> Option<String> {
    let dir = dir.canonicalize().ok()?;
    dir.ancestors().find(|dir| dir.join(".git").exists())?;
    let git = |args: &[&str]| {
        let mut git = Command::new("git");
        git.arg("--no-optional-locks").args(args).current_dir(&dir).stdin(Stdio::null());
        git.output().ok().filter(|output| output.status.success()).map(|output| output.stdout)
    };
    let head = String::from_utf8(git(&["rev-parse", "--short=8", "HEAD"])?).ok()?;
    let is_dirty = git(&["status", "--porcelain", "--", "."]).is_some_and(|it| !it.is_empty());
    Some(format!("{}{}", head.trim(), if is_dirty { "-dirty" } else { "" }))
}
