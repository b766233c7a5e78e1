//! `levelhead init`: writes a starter file, or one for the project beside it, with a new run UUID.

use std::{
    fs::{File, OpenOptions},
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
};

use clap::Args;
use driver_config::{Inputs, ProviderRegistry, Source};
use driver_import::Site;
use reconciler_core::id::{IdError, RunName, Uuid};
use tui_session::{
    args::{flags::FileArg, global::Global},
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
};

use crate::commands::setup::import::{invalid, print_notes};

/// The JSON Schema that editors read, beside the cluster file.
const SCHEMA_FILE: &str = "cluster.schema.json";

#[derive(Debug, Args)]
pub(crate) struct Init {
    #[command(flatten)]
    file: FileArg,
    /// Name of the run. Without it, a project's name is used if there is one [default: local].
    #[arg(long)]
    run: Option<String>,
    /// Print a new run UUID instead of writing a file.
    #[arg(long)]
    uuid: bool,
    /// Start from the Compose file, Procfile or Dockerfile in the file's directory.
    #[arg(long, conflicts_with = "uuid")]
    project: bool,
    /// Deploy the project to this server. Repeat it for more; the first runs the driver.
    #[arg(long = "host", value_name = "USER@HOST[:PORT]", conflicts_with = "uuid")]
    hosts: Vec<String>,
    /// Serve the project on HTTPS under this name.
    #[arg(long = "domain", value_name = "NAME", conflicts_with = "uuid")]
    domains: Vec<String>,
}

/// Writes the file unless it exists. It never prompts, because scripts run it on terminals too.
pub(crate) fn run(args: &Init, global: &Global, catalogue: &ProviderRegistry) -> Outcome {
    let (file, uuid) = (&args.file.file, Uuid::from_bytes(*uuid::Uuid::new_v4().as_bytes()));
    if args.uuid {
        if global.json {
            print::json(&serde_json::json!({"uuid": uuid}))?;
        } else {
            print::line(uuid.to_string());
        }
        return Ok(Exit::Done);
    }
    let name = args.run.as_deref().unwrap_or("local").parse();
    let run: RunName = name.map_err(|it: IdError| Failure::new(Exit::Invalid, it.to_string()))?;
    let directory = file.parent().unwrap_or(Path::new(""));
    if args.project || !args.hosts.is_empty() || !args.domains.is_empty() {
        let site = Site::new(args.run.is_some().then_some(run), uuid, &args.hosts, &args.domains);
        let inputs = Inputs::from_environment();
        let started = site.and_then(|site| driver_import::start(directory, &site, &inputs));
        let started = started.map_err(|error| invalid(&error))?;
        let text = write(file, &started.text, global, catalogue)?;
        if global.json {
            let (notes, builds) = (&started.notes, &started.builds);
            print::json(
                &serde_json::json!({"file": file, "uuid": uuid, "notes": notes, "builds": builds}),
            )?;
            return Ok(Exit::Done);
        }
        print_notes(&started.notes);
        if let Err(problems) = driver_config::resolve(&Source::new(file, text), &inputs, catalogue)
        {
            print::note("warning: the file is not valid yet:");
            print::notes(problems.render(false).trim_end());
        }
        started.builds.iter().for_each(|build| print::note(format!("first run: {build}")));
        print::note(format!("next: {}", global.hints(file).command("up -d")));
        return Ok(Exit::Done);
    }
    write(file, &driver_config::starter(&run, uuid), global, catalogue)?;
    if global.json {
        print::json(&serde_json::json!({"file": file, "run": run, "uuid": uuid}))?;
        return Ok(Exit::Done);
    }
    if let Some(project) = driver_import::find_project(directory) {
        print::note(format!(
            "found {}; to start from it, delete {} and run `init` again with --project, or with \
             --host USER@HOST --domain NAME for a server",
            project.display(),
            file.display()
        ));
    }
    print::note(format!("next: {}", global.hints(file).command("up -d")));
    Ok(Exit::Done)
}

/// Creates `file` and its schema, and returns the text of the file.
fn write(
    file: &Path,
    body: &str,
    global: &Global,
    catalogue: &ProviderRegistry,
) -> Result<String, Failure> {
    let failed = |error: io::Error| {
        let failure =
            Failure::new(Exit::Invalid, format!("cannot write {}: {error}", file.display()));
        if error.kind() == io::ErrorKind::AlreadyExists {
            return failure.hint("choose another file name, or edit the existing file");
        }
        failure
    };
    let mut created = create(file).map_err(failed)?;
    let schema = file.with_file_name(SCHEMA_FILE);
    let (text, note) = match ensure_schema(&schema, catalogue) {
        Ok(()) => (
            format!(
                "#:schema ./{SCHEMA_FILE}\n\
                 # After an upgrade, refresh it: levelhead file schema > {SCHEMA_FILE}\n\n{body}"
            ),
            format!("editors check it against {}", schema.display()),
        ),
        Err(error) => (
            body.to_owned(),
            format!(
                "warning: cannot write {}: {error}; see `levelhead file schema --help` to set up \
                 an editor",
                schema.display()
            ),
        ),
    };
    created.write_all(text.as_bytes()).map_err(failed)?;
    if !global.json {
        print::note(format!("wrote {}", file.display()));
        print::note(note);
    }
    Ok(text)
}

/// Writes the schema to `path`, unless one is there already. It never replaces a file.
fn ensure_schema(path: &Path, catalogue: &ProviderRegistry) -> io::Result<()> {
    let schema = driver_config::json_schema(catalogue);
    let found = driver_config::read(path).ok();
    let found = found.and_then(|source| source.text.parse::<serde_json::Value>().ok());
    if found.is_some_and(|found| found["title"] == schema["title"]) {
        return Ok(());
    }
    create(path)?.write_all(format!("{schema:#}\n").as_bytes())
}

fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create_new(true).mode(0o644).open(path)
}
