//! Finds the project of a command: from a subfolder, and where it has no cluster file.

use std::{
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use checkpoint::local::make_dir;
use driver_config::{absolute_path, stand_in};
use driver_project::outcome::Rank;
use executor_util::atomic_file;
use tui_session::{
    known_runs::KnownRun,
    output::{
        exit::{DISK_HINT, Exit, Failure},
        print,
    },
};

use crate::import;

const CLUSTER_FILE: &str = "cluster.toml";
/// Anybody may put a file into a folder with this bit, such as `/tmp`.
const WRITABLE_BY_ALL: u32 = 0o002;

fn folder_of(file: &Path) -> &Path {
    file.parent().unwrap_or(Path::new(""))
}

/// True if a run was last applied from `file`.
fn has_run(file: &Path, state_dir: Option<&Path>) -> bool {
    let file = absolute_path(file);
    match state_dir {
        Some(dir) => KnownRun::read(dir).is_some_and(|run| run.is_from(&file)),
        None => KnownRun::all(None).iter().any(|run| run.is_from(&file)),
    }
}

/// A lone Dockerfile is often a part of the project above it.
fn is_project(folder: &Path) -> bool {
    let file = folder.join(CLUSTER_FILE);
    file.exists()
        || stand_in::is_used(&file)
        || driver_import::find_project(folder).is_some_and(|found| !found.ends_with("Dockerfile"))
}

/// The cluster file of the nearest project above the working directory, unless that is one itself. The
/// search ends at the top of a repository, and before a folder that belongs to somebody else.
pub fn in_parents(state_dir: Option<&Path>) -> Option<PathBuf> {
    let mut folder = PathBuf::new();
    if is_project(&folder) {
        return None;
    }
    let here = absolute_path(&folder);
    let owner = here.metadata().ok()?.uid();
    for (below, parent) in here.ancestors().zip(here.ancestors().skip(1)) {
        let is_own = parent
            .metadata()
            .is_ok_and(|found| found.uid() == owner && found.mode() & WRITABLE_BY_ALL == 0);
        if !is_own || below.join(".git").exists() {
            return None;
        }
        // `..` leaves a link's target, so behind a link only the full path is right.
        folder = if below.is_symlink() || folder.is_absolute() {
            parent.to_owned()
        } else {
            folder.join("..")
        };
        let is_top = parent.join(".git").exists() && driver_import::find_project(&folder).is_some();
        if is_project(&folder) || (is_top && driver_import::find_project(Path::new("")).is_none()) {
            let file = folder.join(CLUSTER_FILE);
            let names_other_run =
                state_dir.and_then(KnownRun::read).is_some() && !has_run(&file, state_dir);
            let had_file = has_run(Path::new(CLUSTER_FILE), state_dir);
            return (!names_other_run && !had_file).then_some(file);
        }
    }
    None
}

/// The cluster file that stands for `named`, if that is the Procfile or the Compose file of a project
/// without one.
pub fn beside(named: &Path) -> Option<PathBuf> {
    let file = named.with_file_name(CLUSTER_FILE);
    let is_toml = named.extension().is_some_and(|extension| extension == "toml");
    let is_source = || {
        let sources = driver_import::project_files(folder_of(named));
        sources.iter().any(|source| source.file_name() == named.file_name())
    };
    (!is_toml && !file.exists() && is_source()).then_some(file)
}

/// True if `file` is missing, and can be converted for the first time. A run whose real file is gone must
/// stay within reach instead.
pub fn is_fresh(file: &Path, state_dir: Option<&Path>) -> bool {
    file.ends_with(CLUSTER_FILE)
        && !file.exists()
        && !stand_in::is_used(file)
        && driver_import::find_project(folder_of(file)).is_some()
        && state_dir.and_then(KnownRun::read).is_none()
        && !has_run(file, state_dir)
}

/// Says which files are used in place of `file`, if that is missing.
pub fn announce(file: &Path) {
    let sources = driver_import::project_files(folder_of(file));
    if file.exists() || !file.ends_with(CLUSTER_FILE) || sources.is_empty() {
        return;
    }
    let names: Vec<_> = sources.iter().map(|source| source.display().to_string()).collect();
    print::note(format!(
        "using {}; `levelhead init --project` writes a file that you can edit",
        names.join(" and ")
    ));
}

/// Stores the stand-in for a missing `cluster.toml`, and returns the files that it comes from.
pub fn convert(file: &Path) -> Result<Vec<PathBuf>, Failure> {
    convert_with(file, store)
}

/// Like [`convert`], for a command that only looks. No other process sees the result.
pub fn preview(file: &Path) -> Result<(), Failure> {
    let remember = |path: &Path, text: &str| {
        stand_in::set_preview(path, text);
        Ok(())
    };
    convert_with(file, remember).map(drop)
}

/// Stores the result of [`preview`], if there is one.
pub fn keep_preview() -> Result<(), Failure> {
    stand_in::preview().map_or(Ok(()), |preview| store(&preview.path, &preview.text))
}

/// Converts the project, and calls `save` with the stand-in's path and text if that has changed.
fn convert_with(
    file: &Path,
    save: fn(&Path, &str) -> Result<(), Failure>,
) -> Result<Vec<PathBuf>, Failure> {
    if file.exists() || !file.ends_with(CLUSTER_FILE) {
        return Ok(Vec::new());
    }
    let Some(path) = stand_in::path(file) else { return Ok(Vec::new()) };
    let sources = driver_import::project_files(folder_of(file));
    if sources.is_empty() {
        let message =
            format!("there is no {}, and no Procfile or Compose file in its place", file.display());
        return Err(
            Failure::new(Exit::Invalid, message).hint("`levelhead init` writes a starter file")
        );
    }
    let imported = import::start(folder_of(file), None, None)?;
    if stand_in::read(file).is_ok_and(|known| known.text == imported.text) {
        return Ok(sources);
    }
    for note in imported.notes.iter().filter(|note| note.rank != Rank::Harmless) {
        print::note(import::line_of(note));
    }
    for build in &imported.builds {
        print::note(format!("first run: {build}"));
    }
    save(&path, &imported.text)?;
    Ok(sources)
}

fn store(path: &Path, text: &str) -> Result<(), Failure> {
    let unwritable = |why: String| {
        Failure::new(Exit::Journal, format!("cannot write {}: {why}", path.display()))
            .hint(DISK_HINT)
    };
    make_dir(folder_of(path)).map_err(|error| unwritable(error.to_string()))?;
    atomic_file::write_private(path, text.as_bytes()).map_err(|error| unwritable(error.to_string()))
}
