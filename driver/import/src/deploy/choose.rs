//! Chooses what a site is built from, and collects the facts about it from all of its files.

use std::path::Path;

use driver_config::{Inputs, parse::source};
use driver_project::{
    Basis::{Declared, Guessed},
    Facts, Folder, RELEASE, WEB, check,
    dockerfile::{self, Dockerfile, with_scripts},
    env_files, frameworks, languages,
    meaning::{self, has_word, is_one_of},
    outcome::{ImportError, Question, Result},
    platforms::{self, Platforms},
};

use super::{
    application::{Application, Code},
    databases, report,
};
use crate::{
    Imported,
    compose::Stack,
    procfile,
    site::{Site, Target},
};

const PORT_DEFAULT: u16 = 8080;
const WRITE_DOCKERFILE: &str =
    "write a Dockerfile that builds it, starts it and has its port in EXPOSE, and run `init` again";

enum Input {
    Compose(Box<Stack>),
    Dockerfile(Dockerfile),
    /// The folder of a project that runs from its source.
    Source(String),
}

pub(crate) fn start(
    directory: &Path,
    site: &Site,
    target: Target<'_>,
    inputs: &Inputs,
) -> Result<Imported> {
    let folder = &Folder::open(directory, target.tracked);
    let facts = &mut Facts::new(folder, &site.domains, &site.choices, &site.secrets_file);
    let platforms = Platforms::read(folder, facts);
    let input = match site.choices.from.as_slice() {
        [] => choose(folder, &platforms, inputs, facts)?,
        files => named(folder, files, inputs)?,
    };

    let (part, code) = match input {
        Input::Compose(stack) => {
            let imported = stack.deploy(folder, target, facts)?;
            return Ok(report::of_site(databases::add(imported, facts)?, folder, facts));
        }
        Input::Dockerfile(file) => (folder.inside(file.application()), Some(file)),
        Input::Source(dir) => (folder.inside(&dir), None),
    };

    // Declarations come first, whichever file builds the site.
    platforms.add_facts(facts);
    platforms::heroku(folder, facts);
    // With --from, a Compose file that is not valid is of no concern.
    if let Ok(Some(stack)) = Stack::find(folder, inputs) {
        stack.add_facts(folder, code.as_ref(), facts);
    }
    let code = match code {
        Some(file) => of_dockerfile(file, &part, &platforms, facts)?,
        None => of_source(&part, facts)?,
    };
    let imported = Application { code, folder, part: &part, site, target }.write(facts)?;
    Ok(report::of_site(databases::add(imported, facts)?, folder, facts))
}

fn named(folder: &Folder, files: &[String], inputs: &Inputs) -> Result<Input> {
    let hint = "give --from a Dockerfile, a Procfile, a manifest or its folder, or Compose files";
    let files: Vec<_> = files.iter().map(|file| file.trim_start_matches("./").to_owned()).collect();
    if let Some(missing) = files.iter().find(|file| !folder.has(file)) {
        return Err(ImportError::hinted(format!("there is no file {missing}"), hint));
    }

    let sources = ["Procfile index.html", languages::MANIFESTS, languages::UNSUPPORTED].join(" ");
    match files.as_slice() {
        [dir] if folder.dir.join(dir).is_dir() => {
            Ok(Input::Source(dir.trim_end_matches('/').to_owned()))
        }
        [file] if dockerfile::is_dockerfile(file) => {
            Ok(Input::Dockerfile(Dockerfile::read(folder, file)))
        }
        [file] if is_one_of(meaning::base_name(file), &sources) => {
            Ok(Input::Source(Folder::parent(file).to_owned()))
        }
        [first, ..] if meaning::ends_in(first, "yml yaml") || has_word(first, "compose") => {
            Ok(Input::Compose(Box::new(Stack::load(folder, files, inputs)?)))
        }
        _ => Err(ImportError::hinted(format!("cannot start from {}", files.join(" and ")), hint)),
    }
}

fn choose(
    folder: &Folder,
    platforms: &Platforms,
    inputs: &Inputs,
    facts: &mut Facts,
) -> Result<Input> {
    let dockerfiles = match platforms.of_build("dockerfile") {
        Some(path) => vec![Dockerfile::read(folder, path.trim_start_matches('/'))],
        None => Dockerfile::best(folder),
    };
    let sources = source_folders(folder);

    if let Some(stack) = Stack::find(folder, inputs)? {
        let has_platform = platforms.exists() && !dockerfiles.is_empty();
        let can_build = !dockerfiles.is_empty()
            || (!sources.is_empty() && languages::unsupported(folder).is_none());
        if stack.files.iter().any(|file| has_word(file, meaning::PRODUCTION))
            || (!has_platform && !stack.own(folder, dockerfiles.first()).is_empty())
            || (!can_build && (sources.is_empty() || stack.runs_published_image()))
        {
            return Ok(Input::Compose(Box::new(stack)));
        }
    }

    let paths: Vec<_> = dockerfiles.iter().map(|file| file.path.clone()).collect();
    let options = if paths.is_empty() { sources } else { paths };
    let first = options.first().map_or(".", String::as_str).to_owned();
    facts.questions.extend((options.len() > 1).then_some(Question::From(options)));
    Ok(dockerfiles.into_iter().next().map_or(Input::Source(first), Input::Dockerfile))
}

/// The top folder if it has the application. Otherwise the subfolders with a manifest, servers first.
fn source_folders(folder: &Folder) -> Vec<String> {
    if languages::manifest(folder)
        .or(folder.first("Procfile"))
        .or(folder.first(languages::PAGES))
        .is_some()
    {
        return vec![".".to_owned()];
    }
    let names = languages::MANIFESTS.split(' ').chain(languages::UNSUPPORTED.split(' '));
    let mut found: Vec<String> = Vec::new();
    for dir in names.flat_map(|name| folder.named(name)).map(Folder::parent) {
        if !found.iter().any(|known| Path::new(dir).starts_with(known)) {
            found.push(dir.to_owned());
        }
    }
    found.sort_by_key(|dir| !has_word(dir, "backend server api"));
    found
}

fn read_procfile(folder: &Folder, skipped: &str, facts: &mut Facts) -> Result<()> {
    let Some(name) = folder.first("Procfile") else { return Ok(()) };
    let source = source::read(&folder.dir.join(name))?;
    for process in
        procfile::parse(&source)?.iter().filter(|process| !is_one_of(process.name, skipped))
    {
        facts.add_command(Declared(name), process.name, process.command);
    }
    Ok(())
}

fn of_dockerfile(
    mut file: Dockerfile,
    folder: &Folder,
    platforms: &Platforms,
    facts: &mut Facts,
) -> Result<Code> {
    facts.took(&file.path, "the build");
    if let Some(stage) = platforms.of_build("target") {
        file.target = Some(stage);
    } else if let Some(stage) = &file.target {
        facts.guess(&file.path, check::BUILD, format!("the stage {stage} is for production"));
    }
    let stage = file.stage();
    file.add_facts(facts);
    facts.set_port(Declared(&file.path), stage.declared_port());
    facts.set_port(Declared(platforms::KAMAL), folder.first(platforms::KAMAL).map(|_| 80));
    let sample = env_files::values(folder, env_files::example_of(folder, ".env").unwrap_or(".env"));
    let usual = stage.port().or(sample.get("PORT").and_then(|port| port.parse().ok()));
    facts.set_port(Guessed(&file.path), usual.or(Some(PORT_DEFAULT)));

    let start = facts.command(WEB).unwrap_or(&stage.command).to_owned();
    let scripts = with_scripts(folder, &format!("{} {start}", stage.entrypoint));
    if !has_word(&scripts, "procfile foreman honcho overmind") && !platforms.exists() {
        let is_usable = stage.has_command() && !meaning::is_for_development(&start);
        read_procfile(folder, if is_usable { "web console" } else { "console" }, facts)?;
    }
    if !stage.has_command()
        && has_word(&stage.base, "node bun")
        && let Some(line) = languages::start_script(folder, facts)
    {
        facts.add_command(Guessed("package.json"), WEB, &line);
    }
    if meaning::is_for_development(facts.command(WEB).unwrap_or(&start)) {
        facts.warn(
            &file.path,
            "its command is for development; set `boot.command` before you deploy",
        );
    }

    // The image runs its own.
    facts.provided.extend(has_word(&scripts, "redis").then_some(driver_project::Engine::Redis));
    if let Some((source, line)) = frameworks::read(folder, Some(&file), &scripts, facts) {
        facts.add_command(Guessed(&source), RELEASE, line);
    }

    // A Procfile has whole commands, which an entrypoint without a default command would not run.
    let is_program =
        !stage.entrypoint.is_empty() && stage.command.is_empty() && !platforms.exists();
    Ok(Code::Image { file, is_program })
}

fn of_source(folder: &Folder, facts: &mut Facts) -> Result<Code> {
    if let Some(manifest) =
        languages::unsupported(folder).filter(|_| facts.choices.from != ["Procfile"])
    {
        let message = format!("`init` knows no way to build a project with {manifest}");
        return Err(ImportError::hinted(message, WRITE_DOCKERFILE));
    }
    if folder.within != "." && facts.choices.from.is_empty() {
        facts.guess(&folder.within, check::BUILD, "the application is in this folder");
    }

    read_procfile(folder, "console", facts)?;
    // A Procfile without `web` describes a project without a site.
    let has_no_site =
        !facts.commands.is_empty() && facts.command(WEB).is_none() && facts.domains.is_empty();
    facts.port = facts.choices.port;
    let mut found = languages::read(folder, facts);
    if has_no_site {
        facts.commands.retain(|(name, _)| name != WEB);
        found.served = None;
    }

    if let Some(served) = &found.served {
        let dir = served.split(' ').next().unwrap_or_default();
        facts.guess(
            WEB,
            "open it after the first `up`",
            format!("a static site: every file in `{dir}` is public, except dotfiles"),
        );
        facts.databases.clone_from(&facts.choices.with);
        return Ok(Code::Source(found));
    }
    if facts.commands.is_empty() {
        let hint = "write a Dockerfile, or a Procfile with a line such as `web: ./server --port $PORT`; if the application is in a subfolder, name that with --from";
        return Err(ImportError::hinted(
            "found no Compose file, Dockerfile, Procfile or manifest that says how to start the project",
            hint,
        ));
    }

    let lines: Vec<_> = facts.commands.iter().map(|(_, line)| line.as_str()).collect();
    let scripts = with_scripts(folder, &lines.join(" "));
    if let Some((source, line)) = frameworks::read(folder, None, &scripts, facts) {
        facts.add_command(Guessed(&source), RELEASE, line);
    }
    Ok(Code::Source(found))
}
