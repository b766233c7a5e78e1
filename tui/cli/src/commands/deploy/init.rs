//! `levelhead init`: writes a starter file, or one for the project beside it, with a new run UUID.

use std::{fs::OpenOptions, io::Write as _, os::unix::fs::OpenOptionsExt as _, path::Path};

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
        write(file, &started.text)?;
        if global.json {
            let (notes, builds) = (&started.notes, &started.builds);
            print::json(
                &serde_json::json!({"file": file, "uuid": uuid, "notes": notes, "builds": builds}),
            )?;
            return Ok(Exit::Done);
        }
        print::note(format!("wrote {}", file.display()));
        print_notes(&started.notes);
        if let Err(problems) =
            driver_config::resolve(&Source::new(file, &started.text), &inputs, catalogue)
        {
            print::note("warning: the file is not valid yet:");
            print::notes(problems.render(false).trim_end());
        }
        started.builds.iter().for_each(|build| print::note(format!("first run: {build}")));
        print::note(format!("next: {}", global.hints(file).command("up -d")));
        return Ok(Exit::Done);
    }
    write(file, &driver_config::starter(&run, uuid))?;
    if global.json {
        print::json(&serde_json::json!({"file": file, "run": run, "uuid": uuid}))?;
        return Ok(Exit::Done);
    }
    print::note(format!("wrote {}", file.display()));
    if let Some(project) = driver_import::find_project(directory) {
        print::note(format!(
            "found {}; to start from it, delete {} and run `init` again with --project, or with \
             --host USER@HOST --domain NAME for a server",
            project.display(),
            file.display()
        ));
    }
    print::note(format!("next: {}", global.hints(file).command("plan")));
    Ok(Exit::Done)
}

fn write(file: &Path, text: &str) -> Result<(), Failure> {
    let opened = OpenOptions::new().write(true).create_new(true).mode(0o644).open(file);
    let written = opened.and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(|error| {
        let failure =
            Failure::new(Exit::Invalid, format!("cannot write {}: {error}", file.display()));
        if error.kind() == std::io::ErrorKind::AlreadyExists {
            return failure.hint("choose another file name, or edit the existing file");
        }
        failure
    })
}
