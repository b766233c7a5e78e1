//! `levelhead import`: prints a cluster file for a Compose file or a Procfile.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use clap::Args;
use driver_config::{ConfigError, Inputs, Source};
use driver_import::{Imported, Site, Target};
use driver_project::outcome::{ImportError, Note, Rank};
use driver_sections::ProviderRegistry;
use reconciler_core::{
    id::{RunName, Uuid},
    tree::CollectTree as _,
};
use tui_change::{other_folder, other_folder::Adoption};
use tui_session::output::{
    exit::{Exit, Failure, Outcome},
    print,
};
use tui_text::command_hint::quoted;

use super::engine_volumes::{EngineVolumes, has_docker, is_of_other_project};

const TARGET: &str = "cluster.toml";

#[derive(Debug, Args)]
pub struct Import {
    /// A Compose file or a Procfile, by default the one in this directory. Further Compose files are
    /// merged over the first.
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Enable a Compose profile. Services of other profiles get `count = 0`.
    #[arg(long = "profile", value_name = "NAME")]
    profiles: Vec<String>,
}

pub fn run(args: &Import, as_json: bool, catalogue: &ProviderRegistry) -> Outcome {
    let files = match args.files.as_slice() {
        [] => driver_import::find_files(Path::new("")).map_err(|error| invalid(&error))?,
        [directory] if directory.is_dir() => {
            driver_import::find_files(directory).map_err(|error| invalid(&error))?
        }
        files => files.to_vec(),
    };
    let mut inputs = Inputs::from_environment();
    // The result has no `uuid`, and any will do for checking it.
    inputs.uuid = Some(Uuid::from_bytes([1; 16]));
    let volumes = EngineVolumes::default();
    let may_have_volume = &|name: &str| volumes.may_have(name);
    let local = Target { profiles: &args.profiles, may_have_volume, ..Target::default() };
    let imported =
        driver_import::import_for(&files, &inputs, local).map_err(|error| invalid(&error))?;
    let target = imported.directory.join(TARGET);
    let problems =
        driver_config::resolve(&Source::new(&target, &imported.text), &inputs, catalogue).err();
    if as_json {
        print::json(&serde_json::json!({
            "text": imported.text,
            "directory": imported.directory.to_string_lossy(),
            "notes": imported.notes,
            "builds": imported.builds,
            "steps": steps(&imported, &files, args).into_iter().map(|(command, _)| command).collect::<Vec<_>>(),
            "problems": problems.as_ref().map(ConfigError::to_json),
        }))?;
    } else {
        print::line(imported.text.trim_end());
        print_notes(&imported.notes);
        if let Some(problems) = problems {
            print::note("warning: the imported file is not valid yet:");
            print::notes(problems.render(false).trim_end());
        }
        print_steps(&imported, &target, steps(&imported, &files, args));
    }
    Ok(Exit::Done)
}

/// Converts the project in `dir` for `site`, or else to run from its working copy.
pub(crate) fn start(
    dir: &Path,
    run: Option<&RunName>,
    site: Option<&Site>,
) -> Result<Imported, Failure> {
    let volumes = EngineVolumes::default();
    let tracked = if site.is_some() { tui_release::tracked_files(dir) } else { Vec::new() };
    let adoption = |name: &str| other_folder::adoption(&dir.join(TARGET), name);
    let may_adopt = |name: &str| match adoption(name) {
        _ if site.is_some() => volumes.may_have(name),
        Adoption::Adopted => true,
        Adoption::Declined | Adoption::OfOtherFolder => false,
        Adoption::Open => volumes.may_have(name),
    };
    // Without a name, the engine's provider would refuse an empty volume beside that of Compose.
    let separate = |name: &str| {
        let folder = dir.canonicalize().or_else(|_| std::env::current_dir()).ok()?;
        let hash = blake3::hash(folder.as_os_str().as_encoded_bytes());
        let own = format!("{name}-{:.8}", hash.to_hex());
        let is_separate = site.is_none()
            && (adoption(&own) == Adoption::Adopted
                || match adoption(name) {
                    Adoption::Adopted | Adoption::Declined => false,
                    Adoption::OfOtherFolder => true,
                    Adoption::Open => volumes.may_have(name) && is_of_other_project(name, dir),
                });
        is_separate.then_some(own)
    };
    let target = Target {
        run,
        site,
        profiles: &[],
        tracked: &tracked,
        may_have_volume: &may_adopt,
        separate_volume: &separate,
        has_docker: has_docker(),
    };
    driver_import::start(dir, target, &Inputs::from_environment()).map_err(|error| invalid(&error))
}

pub(crate) fn line_of(note: &Note) -> String {
    match note.rank {
        Rank::Action => format!("warning: {note}"),
        Rank::Guess => format!("guess: {note}"),
        Rank::Difference | Rank::Harmless => note.to_string(),
    }
}

/// Prints the notes that matter, and one line for all others.
pub(crate) fn print_notes(notes: &[Note]) {
    let (harmless, others): (Vec<_>, Vec<_>) =
        notes.iter().partition(|note| note.rank == Rank::Harmless);
    for note in others {
        print::note(line_of(note));
    }
    if !harmless.is_empty() {
        let topics: BTreeSet<_> = harmless.iter().map(|note| topic(note)).collect_tree();
        let noun = if harmless.len() == 1 { "note" } else { "notes" };
        print::note(format!(
            "{} harmless {noun} ({}); `levelhead import --json` has the details",
            harmless.len(),
            Vec::from_iter(topics).join(", ")
        ));
    }
}

/// The key of a service that a note is about, or else the top-level key.
fn topic(note: &Note) -> &str {
    let mut parts = note.key.as_deref().unwrap_or("restart").split(['.', '[', ' ']);
    let first = parts.next().unwrap_or_default();
    parts.nth(1).filter(|_| first == "services").unwrap_or(first)
}

/// The commands that follow the import, each with a comment.
fn steps(imported: &Imported, files: &[PathBuf], args: &Import) -> Vec<(String, &'static str)> {
    let is_here = imported.directory.as_os_str().is_empty();
    let file = if is_here {
        String::new()
    } else {
        format!(" {}", quoted(&imported.directory.join(TARGET)))
    };
    let mut steps: Vec<_> = imported.builds.iter().map(|build| (build.clone(), "")).collect();
    if imported.project.is_some() {
        let named = files
            .iter()
            .filter(|_| !args.files.is_empty())
            .map(|file| format!(" -f {}", quoted(file)));
        let profiles =
            args.profiles.iter().map(|name| format!(" --profile {}", quoted(Path::new(name))));
        let down =
            format!("{}{} down", compose_program(), named.chain(profiles).collect::<String>());
        steps.push((down, "keeps named volumes and bind mounts; copy any other data first"));
    }
    steps.push((format!("levelhead up{file}"), ""));
    if imported.starts_at_boot {
        steps.push((
            format!("levelhead {} install{file}", tui_session::launchd::service_verb()),
            "starts it at boot, as `restart: always` did",
        ));
    }
    steps
}

/// Compose is a plugin of `docker`, unless only the separate program is installed.
fn compose_program() -> &'static str {
    let system = ["/usr/libexec", "/usr/lib", "/usr/local/libexec", "/usr/local/lib"];
    let plugins = system.map(|dir| Path::new(dir).join("docker")).into_iter();
    let mut plugins = plugins.chain(std::env::home_dir().map(|home| home.join(".docker")));
    let path = std::env::var_os("PATH").unwrap_or_default();
    let is_separate = std::env::split_paths(&path).any(|dir| dir.join("docker-compose").exists())
        && !plugins.any(|dir| dir.join("cli-plugins/docker-compose").exists());
    if is_separate { "docker-compose" } else { "docker compose" }
}

fn print_steps(imported: &Imported, target: &Path, steps: Vec<(String, &str)>) {
    let is_here = imported.directory.as_os_str().is_empty();
    let why = if is_here { "" } else { ", because its relative paths start there" };
    print::note(format!("next: save the output as {}{why}, then run:", quoted(target)));
    for (command, comment) in steps {
        let separator = if comment.is_empty() { "" } else { "    # " };
        print::note(format!("  {command}{separator}{comment}"));
    }
}

pub(crate) fn invalid(error: &ImportError) -> Failure {
    Failure::new(Exit::Invalid, error.to_string()).hint(error.hint())
}
