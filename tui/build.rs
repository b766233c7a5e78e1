//! Sets `LEVELHEAD_COMMIT` to the id and the time of the commit that is built, or to nothing.
//! Sets `LEVELHEAD_STAMP` to a digest of the source, which is the same for every target.
//!
//! Only this crate has the script, so that a commit or an edit rebuilds no other.

use std::{
    fs,
    io::{self, Write as _},
    path::{Path, PathBuf},
    process::Command,
};

/// `git archive` replaces the placeholder in this file.
const ARCHIVED: &str = "commit.txt";
/// The folders of the workspace that the binary is made from.
const CRATES: [&str; 5] = ["checkpoint", "driver", "executor", "reconciler-core", "tui"];
/// Crates and modules that only tests use.
const FOR_TESTS: [&str; 4] = ["fixture", "sim", "testing", "tests"];
/// Other files, such as an editor's backups, do not count.
const EXTENSIONS: [&str; 5] = ["rs", "sh", "sql", "toml", "txt"];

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
    let mut files = vec![PathBuf::from("../Cargo.lock")];
    for name in CRATES {
        add_sources(&Path::new("..").join(name), false, &mut files)?;
    }
    files.retain(|path| path.is_file());
    files.sort();
    // A new file matters only once one of these names it.
    for path in &files {
        writeln!(cargo, "cargo::rerun-if-changed={}", path.display())?;
    }
    // `executor_kit::host_binaries` searches binaries for this text.
    writeln!(cargo, "cargo::rustc-env=LEVELHEAD_STAMP=levelhead-source:{:016x};", digest(&files)?)?;
    let commit = git(&["log", "-1", "--no-show-signature", "--format=%H %ct"])
        .or_else(|| fs::read_to_string(ARCHIVED).ok().filter(|text| !text.starts_with('$')));
    writeln!(cargo, "cargo::rustc-env=LEVELHEAD_COMMIT={}", commit.unwrap_or_default().trim())
}

/// Adds the manifest and `src` of the crate in `dir`, and of those nested in it.
fn add_sources(dir: &Path, is_in_src: bool, files: &mut Vec<PathBuf>) -> io::Result<()> {
    if !is_in_src && !dir.join("Cargo.toml").exists() {
        return Ok(());
    }
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        if stem.starts_with('.') || FOR_TESTS.contains(&&*stem) {
            continue;
        }
        let extension = path.extension().unwrap_or_default().to_string_lossy();
        if path.is_dir() {
            add_sources(&path, is_in_src || stem == "src", files)?;
        } else if path.ends_with("Cargo.toml") || (is_in_src && EXTENSIONS.contains(&&*extension)) {
            files.push(path);
        }
    }
    Ok(())
}

/// FNV-1a, which needs no library and is the same with every compiler. It only has to notice mistakes.
fn digest(files: &[PathBuf]) -> io::Result<u64> {
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    for path in files {
        for part in [path.as_os_str().as_encoded_bytes(), &fs::read(path)?] {
            for byte in part {
                hash = (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
            }
        }
    }
    Ok(hash)
}

/// The output of git, if the workspace is a repository. One that only contains it does not count.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").arg("--git-dir=../.git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
