//! Finds the input files, and picks the converter for them.

use std::path::{Path, PathBuf};

use driver_config::{
    Inputs,
    parse::source::{self, Source},
};
use driver_project::{
    meaning::is_one_of,
    outcome::{ImportError, Note, Rank, Result},
    yaml::Variables,
};

use crate::{
    Imported,
    compose::{self, backing},
    deploy, dockerfile, names,
    procfile::{Procfile, Use},
    site::{Front, Target},
};

const DOCKERFILE: &str = "Dockerfile";
const PROCFILE_DEV: &str = "Procfile.dev";
/// The usual names, in order of preference.
const USUAL: &str =
    "compose.yaml, compose.yml, docker-compose.yaml, docker-compose.yml, Procfile, Procfile.dev";

/// Returns the file with a usual name in `directory`, followed by the override file that Compose
/// would merge over it. If the environment or `.env` sets `COMPOSE_FILE`, returns the files in that.
///
/// # Errors
///
/// Fails if there is no such file.
pub fn find_files(directory: &Path) -> Result<Vec<PathBuf>> {
    if let Some(files) = compose::listed_files(directory) {
        return Ok(files.iter().map(|file| directory.join(file)).collect());
    }
    let found = USUAL.split(", ").map(|name| directory.join(name)).find(|path| path.exists());
    let found = found.ok_or(ImportError::general(format!("found none of these files: {USUAL}")))?;
    let merged = override_of(&found);
    Ok([found].into_iter().chain(merged).collect())
}

fn override_of(file: &Path) -> Option<PathBuf> {
    file.file_name().filter(|name| is_yaml(file) && USUAL.split(", ").any(|it| *name == it))?;
    let beside =
        |stem| ["yaml", "yml"].map(|end| file.with_file_name(format!("{stem}.override.{end}")));
    ["compose", "docker-compose"].into_iter().flat_map(beside).find(|path| path.exists())
}

/// Converts one Procfile, or Compose files of which each is merged over those before it.
///
/// `profiles` are the Compose profiles to enable. Variables stay `${NAME}` in the result; their
/// values in `inputs` and `.env` only decide what kind of thing a value is, such as a path or a name.
///
/// # Errors
///
/// Fails if a file cannot be read, is not valid, or exceeds a limit.
pub fn import(files: &[PathBuf], profiles: &[String], inputs: &Inputs) -> Result<Imported> {
    import_for(files, inputs, Target { profiles, ..Target::default() })
}

/// The file that describes how the project in `directory` runs on a laptop, if there is one.
pub fn find_project(directory: &Path) -> Option<PathBuf> {
    project_files(directory).into_iter().next()
}

/// All such files. `Procfile.dev` is the first choice for a working copy.
pub fn project_files(directory: &Path) -> Vec<PathBuf> {
    let existing = |name| Some(directory.join(name)).filter(|path| path.is_file());
    let mut files = Vec::from_iter(existing(PROCFILE_DEV));
    files.extend(compose_files(directory));
    if existing(PROCFILE_DEV).is_none() {
        files.extend(existing("Procfile"));
    }
    if files.is_empty() {
        files.extend(existing(DOCKERFILE));
    }
    files
}

fn compose_files(directory: &Path) -> Vec<PathBuf> {
    let mut files = find_files(directory).unwrap_or_default();
    files.retain(|file| !file.ends_with("Procfile") && !file.ends_with(PROCFILE_DEV));
    files
}

/// Writes a file for the project in `directory`.
pub fn start(directory: &Path, target: Target<'_>, inputs: &Inputs) -> Result<Imported> {
    if let Some(site) = target.site {
        return deploy::start(directory, site, target, inputs);
    }
    let files = project_files(directory);
    let Some(first) = files.first() else {
        let message = "found no Compose file, Procfile or Dockerfile to start from";
        let hint = "add a Procfile with a line such as `web: python3 app.py $PORT`";
        return Err(ImportError::hinted(message, hint));
    };
    if first.ends_with(DOCKERFILE) {
        return Ok(dockerfile::convert(&source::read(first)?, directory, target));
    }

    let containers = compose_files(directory);
    let Some(processes) = files.iter().find(|file| !containers.contains(file)) else {
        return import_for(&containers, inputs, target);
    };
    let mut imported = combine(&source::read(processes)?, directory, target, inputs)?;
    imported.notes.sort_by_key(|note| note.rank);
    directory.clone_into(&mut imported.directory);
    Ok(imported)
}

/// Takes the application from a Procfile, and its databases and tools from the Compose files beside it.
fn combine(source: &Source, dir: &Path, target: Target<'_>, inputs: &Inputs) -> Result<Imported> {
    let containers = compose_files(dir);
    let procfile = Procfile::read(source, Use::Development)?;
    let Some(compose_file) = containers.first() else { return Ok(procfile.convert(target)) };
    let alone = |why: &str| {
        let mut imported = Procfile::read(source, Use::Development)?.convert(target);
        imported.notes.push(Note::general(compose_file, format!("not used, because {why}")));
        Ok(imported)
    };
    if !target.has_docker {
        return alone("`docker` is not installed");
    }

    // A `Procfile.dev` has always named its run after the folder.
    let is_dev = source.path.ends_with(PROCFILE_DEV);
    let folder_name = names::valid(&names::of_directory(dir)).parse().ok().filter(|_| is_dev);
    let target = Target { run: target.run.or(folder_name.as_ref()), ..target };
    let names: Vec<_> = procfile.processes.iter().map(|process| process.name).collect();
    let mut split = backing::Split::default();
    let converted =
        compose::load(&containers, dir, Variables::read(dir, inputs)?).and_then(|mut root| {
            split = backing::split(&mut root, dir, target, &names);
            let is_empty = root.children_of("services").is_empty();
            (!is_empty).then(|| compose::write(&root, dir, target, &Front::default())).transpose()
        });
    let mut imported = match converted {
        Err(error) if is_dev => return alone(&format!("it cannot be read: {error}")),
        Err(error) => return Err(error),
        Ok(None) if is_dev => return alone("it has no service beside the application"),
        Ok(Some(imported)) if is_dev || !split.builds_project => imported,
        // A plain Procfile is then for production, and this machine may lack its programs.
        Ok(_) => {
            let mut imported = import_for(&containers, inputs, target)?;
            let message = "not used, because the Compose file runs the application; to run it as processes, copy this file to Procfile.dev";
            imported.notes.push(Note::general(&source.path, message).ranked(Rank::Action));
            return Ok(imported);
        }
    };

    imported = procfile.add_to(imported, &split.services);
    if !split.replaced.is_empty() {
        let names = split.replaced.join(", ");
        let message = format!("the processes of {} run in place of {names}", source.path.display());
        imported.notes.push(Note::general(compose_file, message));
    }
    for service in split.services.iter().filter(|service| service.is_store && !service.has_port) {
        let message = format!("the processes cannot reach `{}`; give it `ports`", service.group);
        imported.notes.push(Note::general(compose_file, message).ranked(Rank::Action));
    }
    Ok(imported)
}

/// Like [`import`], for `target`.
pub fn import_for(files: &[PathBuf], inputs: &Inputs, target: Target<'_>) -> Result<Imported> {
    let sources = files.iter().map(|file| Ok(source::read(file)?)).collect::<Result<Vec<_>>>()?;
    let first = files.first().ok_or(ImportError::general("no file to import"))?;
    let dir = first.parent().unwrap_or(Path::new(""));
    let variables = Variables::read(dir, inputs)?;
    let has_env_files = !variables.get("COMPOSE_ENV_FILES").unwrap_or_default().is_empty();

    let mut imported = match sources.iter().find(|source| is_procfile(source)) {
        Some(source) if files.len() == 1 => Procfile::read(source, Use::Plain)?.convert(target),
        Some(source) => {
            let message =
                format!("{} is a Procfile, which cannot be merged", source.path.display());
            return Err(ImportError::general(message));
        }
        None => {
            compose::write(&compose::load(files, dir, variables)?, dir, target, &Front::default())?
        }
    };
    if let Some(unread) = override_of(first).filter(|_| files.len() == 1) {
        let message = "not imported; to merge it, name it after the first file";
        imported.notes.push(Note::general(&unread, message));
    }
    if has_env_files {
        let message =
            "COMPOSE_ENV_FILES is not followed; list its files in the top-level `env_file`";
        imported.notes.push(Note::general(first, message).ranked(Rank::Action));
    }
    imported.notes.sort_by_key(|note| note.rank);
    dir.clone_into(&mut imported.directory);
    Ok(imported)
}

fn is_yaml(path: &Path) -> bool {
    is_one_of(&path.extension().unwrap_or_default().to_string_lossy(), "yaml yml json")
}

/// Decides by the name, or else by the content: only a Compose file has a `services` key.
fn is_procfile(source: &Source) -> bool {
    let name = source.path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let has_services = || source.text.lines().any(|line| line.starts_with("services:"));
    !is_yaml(&source.path) && (name.contains("procfile") || !has_services())
}
