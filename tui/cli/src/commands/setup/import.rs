//! `levelhead import`: prints a cluster file for a Compose file or a Procfile.

use std::path::{Path, PathBuf};

use clap::Args;
use driver_config::{ConfigError, Inputs, ProviderRegistry, Source};
use driver_import::{ImportError, Imported};
use reconciler_core::id::Uuid;
use tui_session::output::{
    exit::{Exit, Failure, Outcome},
    print,
};
use tui_text::command_hint::quoted;

const TARGET: &str = "cluster.toml";

#[derive(Debug, Args)]
pub(crate) struct Import {
    /// A Compose file or a Procfile, by default the one in this directory. Further Compose files are
    /// merged over the first.
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Enable a Compose profile. Services of other profiles get `count = 0`.
    #[arg(long = "profile", value_name = "NAME")]
    profiles: Vec<String>,
}

pub(crate) fn run(args: &Import, as_json: bool, catalogue: &ProviderRegistry) -> Outcome {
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
    let imported =
        driver_import::import(&files, &args.profiles, &inputs).map_err(|error| invalid(&error))?;
    let target = imported.directory.join(TARGET);
    let problems =
        driver_config::resolve(&Source::new(&target, &imported.text), &inputs, catalogue).err();
    if as_json {
        print::json(&serde_json::json!({
            "text": imported.text,
            "directory": imported.directory.to_string_lossy(),
            "notes": imported.notes,
            "builds": imported.builds,
            "problems": problems.as_ref().map(ConfigError::to_json),
        }))?;
    } else {
        print::line(imported.text.trim_end());
        explain(&imported, &target, problems.as_ref());
    }
    Ok(Exit::Done)
}

/// Prints the notes, and the steps that remain.
fn explain(imported: &Imported, target: &Path, problems: Option<&ConfigError>) {
    for note in &imported.notes {
        print::note(note.to_string());
    }
    if let Some(problems) = problems {
        print::note("warning: the imported file is not valid yet:");
        print::notes(problems.render(false).trim_end());
    }
    if !imported.builds.is_empty() {
        print::note("Levelhead does not build images. Build them with:");
    }
    for build in &imported.builds {
        print::note(format!("  {build}"));
    }
    if imported.directory.as_os_str().is_empty() {
        print::note(format!("next: save the output as {TARGET}, then run `levelhead up`"));
    } else {
        let target = quoted(target);
        print::note(format!(
            "next: save the output as {target}, because its relative paths start there, then run `levelhead up {target}`"
        ));
    }
}

fn invalid(error: &ImportError) -> Failure {
    Failure::new(Exit::Invalid, error.to_string()).hint(error.hint())
}
