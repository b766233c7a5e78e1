//! Finds the input files, and picks the converter for them.

use std::path::{Path, PathBuf};

use driver_config::{
    inputs::Inputs,
    parse::source::{self, Source},
};
use driver_project::outcome::{ImportError, Note, Rank, Result};

use super::{
    compose, compose::backing, deploy, dockerfile, procfile, procfile::Use, site::Target,
    variables, variables::Variables,
};
use crate::Imported;

const DOCKERFILE: &str = "Dockerfile";
const PROCFILE_DEV: &str = "Procfile.dev";
/// The usual names, in order of preference.
const USUAL: [&str; 6] = [
    "compose.yaml",
    "compose.yml",
    "docker-compose.yaml",
    "docker-compose.yml",
    "Procfile",
    PROCFILE_DEV,
];

/// Returns the file with a usual name in `directory`, followed by the override file that Compose
/// would merge over it. If the environment or `.env` sets `COMPOSE_FILE`, returns the files in that.
///
/// # Errors
///
/// Fails if there is no such file.
pub fn find_files(directory: &Path) -> Result<Vec<PathBuf>> {
    if let Some(files) = variables::compose_files(directory) {
        return Ok(files.iter().map(|file| directory.join(file)).collect());
    }
    let found = USUAL.iter().map(|name| directory.join(name)).find(|path| path.exists());
    let found = found.ok_or_else(|| {
        ImportError::general(format!("found none of these files: {}", USUAL.join(", ")))
    })?;
    let merged = override_of(&found);
    Ok([found].into_iter().chain(merged).collect())
}

fn override_of(file: &Path) -> Option<PathBuf> {
    file.file_name().filter(|name| is_yaml(file) && USUAL.iter().any(|usual| name == usual))?;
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
    import_for(files, profiles, inputs, Target::default())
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
    let first = files.first().ok_or_else(|| {
        ImportError::hinted(
            "found no Compose file, Procfile or Dockerfile to start from",
            "add a Procfile with a line such as `web: python3 app.py $PORT`",
        )
    })?;
    if first.ends_with(DOCKERFILE) {
        return Ok(dockerfile::convert(&source::read(first)?, directory, target));
    }
    let containers = compose_files(directory);
    let Some(processes) = files.iter().find(|file| !containers.contains(file)) else {
        return import_for(&containers, &[], inputs, target);
    };
    let processes = source::read(processes)?;
    let mut imported = if containers.is_empty() {
        procfile::convert(&processes, directory, target, Use::Development)?
    } else {
        combine(&processes, &containers, directory, target, inputs)?
    };
    imported.notes.sort_by_key(|note| note.rank);
    directory.clone_into(&mut imported.directory);
    Ok(imported)
}

/// Takes the application from a Procfile, and its databases and tools from Compose files.
fn combine(
    processes: &Source,
    containers: &[PathBuf],
    directory: &Path,
    target: Target<'_>,
    inputs: &Inputs,
) -> Result<Imported> {
    let compose_file = containers.first().map_or(directory, PathBuf::as_path);
    let alone = |why: String| {
        let mut imported = procfile::convert(processes, directory, target, Use::Development)?;
        imported.notes.push(Note::general(compose_file, format!("not used, because {why}")));
        Ok(imported)
    };
    if !target.has_docker {
        return alone("`docker` is not installed".to_owned());
    }
    let is_dev = processes.path.ends_with(PROCFILE_DEV);
    let sources: Vec<Source> =
        containers.iter().map(|file| Ok(source::read(file)?)).collect::<Result<_>>()?;
    let variables = Variables::read(directory, inputs)?;
    let lines = procfile::parse(processes)?;
    let names: Vec<_> = lines.iter().map(|process| process.name).collect();
    // A `Procfile.dev` has always named its run after the folder.
    let folder_name = super::names::valid(&super::names::of_directory(directory)).parse().ok();
    let run = if is_dev { target.run.or(folder_name.as_ref()) } else { target.run };
    let split =
        match backing::split(&sources, directory, &variables, Target { run, ..target }, &names) {
            Err(error) if is_dev => return alone(format!("it cannot be read: {error}")),
            split => split?,
        };
    // A plain Procfile is then for production, and this machine may lack its programs.
    if !is_dev && (split.builds_project || split.imported.is_none()) {
        let mut imported = import_for(containers, &[], inputs, target)?;
        let message = "not used, because the Compose file runs the application; \
                       to run it as processes, copy this file to Procfile.dev";
        imported.notes.push(Note::general(&processes.path, message).ranked(Rank::Action));
        return Ok(imported);
    }
    let Some(mut imported) = split.imported else {
        return alone("it has no service beside the application".to_owned());
    };
    let groups = procfile::groups_beside(processes, directory, Use::Development, &split.services)?;
    imported.text = format!("{}\n{}", imported.text, groups.text);
    imported.notes.extend(groups.notes);
    if !split.replaced.is_empty() {
        let names = split.replaced.join(", ");
        let message =
            format!("the processes of {} run in place of {names}", processes.path.display());
        imported.notes.push(Note::general(compose_file, message));
    }
    for service in split.services.iter().filter(|service| service.is_store && !service.has_port) {
        let message = format!("the processes cannot reach `{}`; give it `ports`", service.group);
        imported.notes.push(Note::general(compose_file, message).ranked(Rank::Action));
    }
    Ok(imported)
}

/// Like [`import`], for `target`.
pub fn import_for(
    files: &[PathBuf],
    profiles: &[String],
    inputs: &Inputs,
    target: Target<'_>,
) -> Result<Imported> {
    let sources: Vec<Source> =
        files.iter().map(|file| Ok(source::read(file)?)).collect::<Result<_>>()?;
    let first = sources.first().ok_or_else(|| ImportError::general("no file to import"))?;
    let directory = first.path.parent().unwrap_or(Path::new(""));
    let variables = Variables::read(directory, inputs)?;
    let mut imported = match sources.iter().find(|source| is_procfile(source)) {
        Some(source) if sources.len() == 1 => {
            procfile::convert(source, directory, target, Use::Plain)?
        }
        Some(source) => {
            let path = source.path.display();
            return Err(ImportError::general(format!(
                "{path} is a Procfile, which cannot be merged"
            )));
        }
        None => compose::convert(&sources, directory, profiles, &variables, target)?,
    };
    if let Some(unread) = override_of(&first.path).filter(|_| sources.len() == 1) {
        let message = "not imported; to merge it, name it after the first file";
        imported.notes.push(Note::general(&unread, message));
    }
    if variables.get("COMPOSE_ENV_FILES").is_some_and(|files| !files.is_empty()) {
        let message =
            "COMPOSE_ENV_FILES is not followed; list its files in the top-level `env_file`";
        imported.notes.push(Note::general(&first.path, message).ranked(Rank::Action));
    }
    imported.notes.sort_by_key(|note| note.rank);
    directory.clone_into(&mut imported.directory);
    Ok(imported)
}

fn is_yaml(path: &Path) -> bool {
    path.extension().is_some_and(|end| {
        ["yaml", "yml", "json"].iter().any(|yaml| end.eq_ignore_ascii_case(yaml))
    })
}

/// Decides by the name, or else by the content: only a Compose file has a `services` key.
fn is_procfile(source: &Source) -> bool {
    let name = source.path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let has_services = || source.text.lines().any(|line| line.starts_with("services:"));
    !is_yaml(&source.path) && (name.contains("procfile") || !has_services())
}
