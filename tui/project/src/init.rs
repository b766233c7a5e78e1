//! `levelhead init`: writes a starter file, or one for the project beside it.
//!
//! Only a file for a server has a `uuid`. Without one, each checkout is a run of its own.

use std::{
    fs::{File, OpenOptions},
    io,
    io::Write as _,
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::Path,
};

use clap::Args;
use driver_config::Source;
use driver_import::{Imported, Site};
use driver_project::{Choices, Engine, Folder};
use driver_sections::ProviderRegistry;
use reconciler_core::id::{IdError, RunName, Uuid};
use tui_session::{
    args::{flags::FileArg, global::Global},
    config_file::{ConfigFile, Purpose},
    output::{
        exit::{Exit, Failure, Outcome},
        print,
    },
};
use tui_text::command_hint::quoted;

use crate::{
    import::{invalid, print_notes, start},
    questions,
    secrets_file::SecretsFile,
};

/// The JSON Schema that editors read, beside the cluster file.
const SCHEMA_FILE: &str = "cluster.schema.json";

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("site").args(["hosts", "domains"]).multiple(true))]
pub struct Init {
    #[command(flatten)]
    file: FileArg,
    /// Name of the run. Without it, a project's name is used if there is one [default: local].
    #[arg(long)]
    run: Option<String>,
    /// Print a new run UUID instead of writing a file.
    #[arg(long)]
    uuid: bool,
    /// Run the Procfile, Compose file or Dockerfile in the file's directory from the working copy.
    #[arg(long, conflicts_with = "uuid")]
    project: bool,
    /// Deploy the project to this server. Repeat it for more; the first runs the driver.
    #[arg(long = "host", value_name = "USER@HOST[:PORT]", conflicts_with = "uuid")]
    hosts: Vec<String>,
    /// Serve the project on HTTPS under this name.
    #[arg(long = "domain", value_name = "NAME", conflicts_with = "uuid")]
    domains: Vec<String>,
    /// Add a database: postgres, mariadb or redis. Alone, it adds one to an existing file.
    #[arg(long, value_name = "DATABASE", value_delimiter = ',', value_parser = engine, conflicts_with = "uuid")]
    with: Vec<Engine>,
    /// Deploy from this Compose file, Dockerfile, Procfile or manifest. Repeat it to merge Compose files.
    #[arg(long, value_name = "PATH", requires = "site")]
    from: Vec<String>,
    /// The Compose service, workspace or program that serves the site.
    #[arg(long, value_name = "NAME", requires = "site")]
    web: Option<String>,
    /// The port on which the application serves HTTP.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..), requires = "site")]
    port: Option<u16>,
}

fn engine(name: &str) -> Result<Engine, &'static str> {
    Engine::named(name).ok_or("choose postgres, mariadb or redis")
}

impl Init {
    const fn is_for_server(&self) -> bool {
        !self.hosts.is_empty() || !self.domains.is_empty()
    }

    /// The same command for a file beside the one that exists.
    fn for_second_file(&self) -> String {
        let stem = if self.is_for_server() { "production" } else { "dev" };
        let numbers = (2..=u8::MAX).map(|number| number.to_string());
        let mut files = [String::new()]
            .into_iter()
            .chain(numbers)
            .map(|number| self.file.file.with_file_name(format!("{stem}{number}.toml")));
        let file = files.find(|file| !file.exists()).unwrap_or_default();
        let mut words = vec![format!("levelhead init {}", quoted(&file))];
        words.extend(self.project.then(|| "--project".to_owned()));
        words.extend(self.with.iter().map(|engine| format!("--with {}", engine.name())));
        words.extend(self.port.map(|port| format!("--port {port}")));
        for (flag, values) in [
            ("run", self.run.as_slice()),
            ("host", &self.hosts),
            ("domain", &self.domains),
            ("from", &self.from),
            ("web", self.web.as_slice()),
        ] {
            words.extend(
                values.iter().map(|value| format!("--{flag} {}", quoted(Path::new(value)))),
            );
        }
        words.join(" ")
    }
}

/// Writes the file unless it exists.
pub fn run(args: &Init, global: &Global, catalogue: &ProviderRegistry) -> Outcome {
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
    let is_new = args.project || args.is_for_server();
    if !args.with.is_empty() && !is_new && file.exists() {
        return extend(args, global, catalogue);
    }
    if is_new || !args.with.is_empty() {
        let site = args.is_for_server().then(|| Site::new(uuid, &args.hosts, &args.domains));
        let site = site.transpose().map_err(|error| invalid(&error))?;
        let run = args.run.is_some().then_some(&run);
        return from_project(args, run, site, global, catalogue);
    }
    write(args, &driver_config::local_starter(&run), global, catalogue)?;
    if global.json {
        let uuid = ConfigFile::locate(global, file, Purpose::Manage).inputs.uuid;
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
    print::note(format!("next: {}", global.hints(file).command("up")));
    Ok(Exit::Done)
}

/// Writes the file for the project beside it.
fn from_project(
    args: &Init,
    run: Option<&RunName>,
    mut site: Option<Site>,
    global: &Global,
    catalogue: &ProviderRegistry,
) -> Outcome {
    let file = &args.file.file;
    let directory = file.parent().unwrap_or(Path::new(""));
    if file.symlink_metadata().is_ok() {
        return Err(cannot_write(args, &io::ErrorKind::AlreadyExists.into()));
    }
    let secrets = SecretsFile::of(file);
    let mut started = if let Some(site) = &mut site {
        site.choices = Choices {
            from: args.from.clone(),
            web: args.web.clone(),
            port: args.port,
            with: args.with.clone(),
        };
        site.secrets_file.clone_from(&secrets.name);
        questions::settle(site, !global.json, |site| start(directory, run, Some(site)))?
    } else {
        let mut local = start(directory, run, None)?;
        if !args.with.is_empty() {
            let added = with_databases(&local.text, args, &secrets)?;
            local.text = added.text;
            local.generated = added.generated;
            local.notes.extend(added.notes);
        }
        local
    };
    // With this order, a repeat after an interruption finds the values.
    secrets.add(&started)?;
    let text = write(args, &started.text, global, catalogue)?;
    let located = ConfigFile::locate(global, file, Purpose::Manage);
    let resolved = driver_config::resolve(&Source::new(file, text), &located.inputs, catalogue);
    // An image for the working copy stays on this machine.
    let contexts = if site.is_some() { started.contexts.as_slice() } else { &[] };
    let ignored = tui_release::keep_out_of_images(directory, contexts, resolved.as_ref().ok());
    if global.json {
        let uuid = located.identity.map(|(_, uuid)| uuid);
        print::json(&serde_json::json!({
            "file": file, "uuid": uuid, "notes": started.notes, "builds": started.builds,
            "dockerignore": ignored, "generated": started.generated, "missing": started.missing,
        }))?;
        return Ok(Exit::Done);
    }
    let hints = global.hints(file);
    for note in &mut started.notes {
        note.message = hints.text(&note.message);
    }
    ignored.iter().for_each(print::note);
    if site.is_some() {
        // The guesses and then the warnings come last, beside the next step.
        started.notes.sort_by_key(|note| std::cmp::Reverse(note.rank));
    }
    print_notes(&started.notes);
    if let Err(problems) = resolved {
        print::note("warning: the file is not valid yet:");
        print::notes(problems.render(false).trim_end());
    }
    started.builds.iter().for_each(|build| print::note(format!("first run: {build}")));
    if !args.hosts.is_empty() {
        print::note(format!("on a new server, first run: {}", hints.command("host setup")));
    }
    print::note(format!("next: {}", hints.command(if site.is_some() { "up" } else { "dev" })));
    Ok(Exit::Done)
}

fn with_databases(text: &str, args: &Init, secrets: &SecretsFile) -> Result<Imported, Failure> {
    let directory = args.file.file.parent().unwrap_or(Path::new(""));
    let folder = Folder::open(directory, &tui_release::tracked_files(directory));
    driver_import::add_databases(text, &folder, &args.with, &secrets.name)
        .map_err(|error| invalid(&error))
}

/// Adds the databases to the existing file, unless that would make it invalid.
fn extend(args: &Init, global: &Global, catalogue: &ProviderRegistry) -> Outcome {
    let file = &args.file.file;
    let mut config = ConfigFile::locate(global, file, Purpose::Manage);
    let builds: Vec<_> = config.load(file, catalogue)?.builds.values().cloned().collect();
    let before = config.source.as_ref().map(|source| source.text.clone()).unwrap_or_default();
    let secrets = SecretsFile::of(file);
    let added = with_databases(&before, args, &secrets)?;
    let hints = global.hints(file);
    secrets.add(&added)?;
    let resolved =
        driver_config::resolve(&Source::new(file, &added.text), &config.inputs, catalogue)
            .map_err(|problems| {
                let message = format!(
                    "{} would not be valid with the database, and was not changed",
                    file.display()
                );
                let failure = Failure {
                    details: problems.render(false).lines().map(str::to_owned).collect(),
                    ..Failure::new(Exit::Invalid, message)
                };
                failure.hint(
                    "change that key first; a file of version 1 needs `levelhead file upgrade`",
                )
            })?;
    let ignored = tui_release::keep_out_of_images(
        file.parent().unwrap_or(Path::new("")),
        &builds,
        Some(&resolved),
    );
    let replace = || {
        executor_util::atomic_file::replace(
            &file.canonicalize()?,
            added.text.as_bytes(),
            file.metadata()?.mode() & 0o777,
        )
    };
    replace().map_err(|error| cannot_write(args, &error))?;
    if global.json {
        print::json(
            &serde_json::json!({ "file": file, "notes": added.notes, "dockerignore": ignored, "generated": added.generated }),
        )?;
        return Ok(Exit::Done);
    }
    ignored.iter().for_each(print::note);
    print_notes(&added.notes);
    print::note(format!("next: {}", hints.command("up")));
    Ok(Exit::Done)
}

fn cannot_write(args: &Init, error: &io::Error) -> Failure {
    let file = args.file.file.display();
    if error.kind() != io::ErrorKind::AlreadyExists {
        return Failure::new(Exit::Invalid, format!("cannot write {file}: {error}"));
    }
    let extend = if args.with.is_empty() { "" } else { "; --with alone adds a database to it" };
    Failure::new(Exit::Invalid, format!("cannot write {file}: the file exists")).hint(format!(
        "edit that file, or write a second one with `{}`{extend}",
        args.for_second_file()
    ))
}

/// Creates the file and its schema, and returns the text of the file.
fn write(
    args: &Init,
    body: &str,
    global: &Global,
    catalogue: &ProviderRegistry,
) -> Result<String, Failure> {
    let file = &args.file.file;
    let failed = |error| cannot_write(args, &error);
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
