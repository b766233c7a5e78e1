//! Chooses what a site is built from, and collects the facts about it from all of its files.

use std::path::Path;

use driver_config::{Inputs, parse::source};
use driver_project::{
    Basis::{Declared, Guessed},
    Engine, Facts, Folder, WEB, check,
    dockerfile::{self, Dockerfile, with_scripts},
    frameworks, languages,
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

pub(crate) fn start(
    dir: &Path,
    site: &Site,
    target: Target<'_>,
    inputs: &Inputs,
) -> Result<Imported> {
    let folder = &Folder::open(dir, target.tracked);
    let facts = &mut Facts::new(folder, &site.domains, &site.choices, &site.secrets_file);
    let platforms = Platforms::read(folder, facts);
    let mut from = named(folder, &site.choices.from)?;
    if from.is_empty() {
        from = choose(folder, inputs, facts)?;
    }

    let first = from[0].as_str();
    let is_folder = dir.join(first).is_dir();
    let is_image = dockerfile::is_dockerfile(first)
        || platforms.dockerfile().is_some_and(|it| it.ends_with(first));
    let image = (is_image && !is_folder).then(|| Dockerfile::read(folder, first));
    if !is_folder && !is_image && !is_source(first) {
        let imported = Stack::load(folder, from, inputs)?.deploy(folder, target, facts)?;
        return Ok(report::of_site(databases::add(imported, facts)?, folder, facts));
    }

    // Declarations come first, whichever file builds the site.
    platforms.add_facts(facts);
    platforms::heroku(folder, facts);
    // With --from, a Compose file that is not valid is of no concern.
    if let Ok(Some(stack)) = Stack::find(folder, inputs) {
        stack.add_facts(folder, image.as_ref(), facts);
    }

    let source = if is_folder { first } else { Folder::parent(first) };
    let part = &folder.inside(image.as_ref().map_or(source, Dockerfile::application));
    let code = match image {
        Some(file) => of_dockerfile(file, part, &platforms, facts)?,
        None => of_source(part, facts).map_err(|error| {
            // Those at the top were read already, and are for development.
            let mut deeper = report::deployment_files(folder);
            deeper.retain(|path| path.contains('/'));
            let other = report::offer(folder, &deeper);
            ImportError::hinted(format!("{error}{other}"), error.hint())
        })?,
    };
    platforms.report(facts);
    let imported = Application { code, folder, part, site, target }.write(facts)?;
    Ok(report::of_site(databases::add(imported, facts)?, folder, facts))
}

fn is_source(file: &str) -> bool {
    let lists = ["Procfile index.html", languages::MANIFESTS, languages::UNSUPPORTED];
    lists.iter().any(|names| is_one_of(meaning::base_name(file), names))
}

/// Checks the paths of --from.
fn named(folder: &Folder, given: &[String]) -> Result<Vec<String>> {
    let plain = |path: &String| path.trim_end_matches('/').trim_start_matches("./").to_owned();
    let paths: Vec<_> = given.iter().map(plain).collect();
    let is_application =
        |it: &str| folder.dir.join(it).is_dir() || dockerfile::is_dockerfile(it) || is_source(it);
    let message = match (paths.iter().find(|path| !folder.has(path)), paths.as_slice()) {
        (Some(missing), _) => format!("there is no file {missing}"),
        (None, [path]) if is_application(path) => return Ok(paths),
        (None, [first, ..]) if !has_word(first, "yml yaml compose") => {
            format!("cannot start from {}", paths.join(" and "))
        }
        (None, _) => return Ok(paths),
    };
    let hint = "give --from a Dockerfile, a Procfile, a manifest or its folder, or Compose files";
    Err(ImportError::hinted(message, hint))
}

/// The paths that take the place of --from. There is at least one.
fn choose(folder: &Folder, inputs: &Inputs, facts: &mut Facts) -> Result<Vec<String>> {
    let platforms = Platforms::read(folder, &mut Facts::default());
    let dockerfiles = match platforms.dockerfile() {
        Some(path) => vec![Dockerfile::read(folder, path.trim_start_matches('/'))],
        None => Dockerfile::best(folder),
    };
    let sources = source_folders(folder);
    let has_image = !dockerfiles.is_empty();
    let can_build = has_image || (!sources.is_empty() && languages::unsupported(folder).is_none());

    if let Some(stack) = Stack::find(folder, inputs)? {
        let is_for_production = stack.files.iter().any(|file| has_word(file, meaning::PRODUCTION));
        let has_project = !stack.own(folder, dockerfiles.first()).is_empty();
        let is_overruled = platforms.exists() && has_image;
        let is_only_way = !can_build && (sources.is_empty() || stack.runs_published_image());
        if is_for_production || (has_project && !is_overruled) || is_only_way {
            return Ok(stack.files);
        }
    }

    let paths = dockerfiles.into_iter().map(|file| file.path).collect();
    let first = facts.choose(Question::From, &if has_image { paths } else { sources });
    Ok(vec![first.unwrap_or(".".to_owned())])
}

/// The top folder if it has the application. Otherwise the subfolders with a manifest, servers first.
fn source_folders(folder: &Folder) -> Vec<String> {
    let page = folder.first(languages::PAGES);
    if languages::manifest(folder).or(folder.first("Procfile")).or(page).is_some() {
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
    for process in procfile::parse(&source)?.iter().filter(|it| !is_one_of(it.name, skipped)) {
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
    if let Some(stage) = platforms.target() {
        file.target = Some(stage.to_owned());
    } else if let Some(stage) = &file.target {
        facts.guess(&file.path, check::BUILD, format!("the stage {stage} is for production"));
    }
    let stage = file.stage();
    file.add_facts(facts);
    facts.set_port(Declared(&file.path), stage.declared_port());
    facts.set_port(Declared(platforms::KAMAL), folder.first(platforms::KAMAL).map(|_| 80));
    facts.set_port(Guessed(&file.path), stage.port().or(Some(PORT_DEFAULT)));

    let start = facts.command(WEB).unwrap_or(&stage.command).to_owned();
    let scripts = with_scripts(folder, &format!("{} {start}", stage.entrypoint));
    if !has_word(&scripts, "procfile foreman honcho overmind") && !platforms.exists() {
        let is_usable = stage.has_command() && !meaning::is_for_development(&start);
        read_procfile(folder, if is_usable { "web console" } else { "console" }, facts)?;
    }
    if meaning::is_for_development(facts.command(WEB).unwrap_or(&start)) {
        let message = "its command is for development; set `boot.command` before you deploy";
        facts.warn(&file.path, message);
    }

    // The image runs its own.
    facts.provided.extend(has_word(&scripts, "redis").then_some(Engine::Redis));
    frameworks::read(folder, Some(&file), &scripts, facts);

    // A Procfile has whole commands, which an entrypoint without a default command would not run.
    let is_program =
        !stage.entrypoint.is_empty() && stage.command.is_empty() && !platforms.exists();
    Ok(Code::Image { file, is_program })
}

fn of_source(folder: &Folder, facts: &mut Facts) -> Result<Code> {
    if let Some(manifest) = languages::unsupported(folder)
        && facts.choices.from != ["Procfile"]
    {
        let message = format!("`init` knows no way to build a project with {manifest}");
        let hint = "write a Dockerfile that builds it, starts it and has its port in EXPOSE, and run `init` again";
        return Err(ImportError::hinted(message, hint));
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
        let guess = format!("a static site: every file in `{dir}` is public, except dotfiles");
        facts.guess(WEB, "open it after the first `up`", guess);
        facts.databases.clone_from(&facts.choices.with);
        return Ok(Code::Source(found));
    }
    if facts.commands.is_empty() {
        let hint = "write a Dockerfile, or a Procfile with a line such as `web: ./server --port $PORT`; if the application is in a subfolder, name that with --from";
        let message = "found no Compose file, Dockerfile, Procfile or manifest that says how to start the project";
        return Err(ImportError::hinted(message, hint));
    }

    let lines: Vec<_> = facts.commands.iter().map(|(_, line)| line.as_str()).collect();
    frameworks::read(folder, None, &with_scripts(folder, &lines.join(" ")), facts);
    Ok(Code::Source(found))
}
