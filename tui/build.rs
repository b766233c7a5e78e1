//! Sets `LEVELHEAD_COMMIT` to the id and the time of the commit that is built, or to nothing.
//!
//! Only this crate has the script, so that a commit rebuilds no other.

use std::{
    fs,
    io::{self, Write as _},
    path::Path,
    process::Command,
};

/// `git archive` replaces the placeholder in this file.
const ARCHIVED: &str = "commit.txt";

fn main() -> io::Result<()> {
    let mut cargo = io::stdout();
    writeln!(cargo, "cargo::rerun-if-changed={ARCHIVED}")?;
    for name in ["HEAD", "refs/heads", "reftable"] {
        // Cargo would take a missing path for changed at every build.
        if let Some(path) = git(&["rev-parse", "--git-path", name])
            && Path::new(&path).exists()
        {
            writeln!(cargo, "cargo::rerun-if-changed={path}")?;
        }
    }
    let commit = git(&["log", "-1", "--no-show-signature", "--format=%H %ct"])
        .or_else(|| fs::read_to_string(ARCHIVED).ok().filter(|text| !text.starts_with('$')));
    writeln!(cargo, "cargo::rustc-env=LEVELHEAD_COMMIT={}", commit.unwrap_or_default().trim())
}

/// The output of git, if the workspace is a repository. One that only contains it does not count.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("--git-dir=../.git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
