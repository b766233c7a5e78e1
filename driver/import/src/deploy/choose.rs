//! Chooses what a site is built from, and collects the facts about it.

use std::path::Path;

use driver_config::{Inputs, parse::source};
use driver_project::{
    Facts, Folder, RELEASE, WEB, dockerfile,
    dockerfile::Dockerfile,
    env_files, frameworks, languages, meaning,
    meaning::has_word,
    outcome::{ImportError, Question, Result},
    platforms::{KAMAL, Platforms},
    secrets::Secrets,
};
use driver_sections::Build;

use super::{
    application::{Application, Code},
    databases,
};
use crate::{
    Imported, command,
    compose::Stack,
    document::Value,
    procfile,
    site::{Site, Target},
};

const PORT_DEFAULT: u16 = 8080;
const RAILPACK: &str = "railpack build . --name {image}";
/// `pack` reads no `.dockerignore`, so it gets only the files that git does not ignore.
const PACK: &str = "code=$(mktemp -d); trap 'rm -r \"$code\"' EXIT\n\
    git ls-files -zco --exclude-standard | tar -c --null -T - | tar -xC \"$code\"\n\
    pack build {image} --builder heroku/builder:24 --path \"$code\"\n";

enum Input {
    Compose(Box<Stack>),
    Dockerfile(Box<Dockerfile>),
    /// The manifest of a language that needs a builder.
    Builder(String),
    Source,
}

pub(crate) fn start(
    directory: &Path,
    site: &Site,
    target: Target<'_>,
    inputs: &Inputs,
) -> Result<Imported> {
    let folder = &Folder::open(directory, target.tracked);
    let facts = &mut Facts::new(&site.domains, &site.choices);
    let mut secrets = Secrets::read(folder, &site.secrets_file);
    env_files::read_addresses(".env", &secrets.known, facts);
    facts.variables = folder.variables();
    let platforms = Platforms::read(folder, facts);
    let input = match site.choices.from.as_slice() {
        [] => choose(folder, &platforms, inputs, facts)?,
        files => named(folder, files, inputs)?,
    };
    let code = match input {
        Input::Compose(stack) => {
            let imported = stack.deploy(folder, site, target, &mut secrets, facts)?;
            return databases::finish(imported, secrets, facts);
        }
        Input::Dockerfile(file) => of_dockerfile(*file, folder, &platforms, inputs, facts)?,
        Input::Builder(manifest) => of_builder(&manifest, folder, &platforms, inputs, facts)?,
        Input::Source => of_source(folder, site, &platforms, inputs, facts)?,
    };
    let imported = Application { code, folder, site, target }.write(&mut secrets, facts)?;
    databases::finish(imported, secrets, facts)
}

fn named(folder: &Folder<'_>, files: &[String], inputs: &Inputs) -> Result<Input> {
    let hint = "give --from a Dockerfile, a Procfile or a manifest, or Compose files beside the cluster file";
    let files: Vec<_> = files.iter().map(|file| file.trim_start_matches("./").to_owned()).collect();
    if let Some(missing) = files.iter().find(|file| !folder.dir.join(file).is_file()) {
        return Err(ImportError::hinted(format!("there is no file {missing}"), hint));
    }
    match files.as_slice() {
        [file] if dockerfile::is_dockerfile(file) => {
            Ok(Input::Dockerfile(Box::new(Dockerfile::read(folder, file))))
        }
        [file] if languages::other_manifest(folder) == Some(file) => {
            Ok(Input::Builder(file.clone()))
        }
        [file]
            if ["Procfile", languages::MANIFESTS, languages::PAGES]
                .iter()
                .any(|names| meaning::is_one_of(file, names)) =>
        {
            Ok(Input::Source)
        }
        [first, ..] if !first.contains('/') && meaning::ends_in(first, "yml yaml") => {
            Ok(Input::Compose(Box::new(Stack::load(folder, files, inputs)?)))
        }
        _ => Err(ImportError::hinted(format!("cannot start from {}", files.join(" and ")), hint)),
    }
}

fn choose(
    folder: &Folder<'_>,
    platforms: &Platforms,
    inputs: &Inputs,
    facts: &mut Facts,
) -> Result<Input> {
    let mut dockerfiles = match platforms.of_build("dockerfile") {
        Some(path) => vec![Dockerfile::read(folder, path.trim_start_matches('/'))],
        None => Dockerfile::all(folder),
    };
    let best = dockerfiles.first().map(Dockerfile::rank);
    dockerfiles.retain(|file| Some(file.rank()) == best);
    let builder = languages::other_manifest(folder);
    let manifest = builder.or(folder.first("Procfile")).or(folder.first(languages::MANIFESTS));
    let mut options: Vec<_> = dockerfiles.iter().map(|file| file.path.clone()).collect();
    if options.is_empty() {
        options.extend(manifest.map(str::to_owned));
    }
    if let Some(stack) = Stack::find(folder, inputs)? {
        let has_platform = platforms.deploys_an_image() && !dockerfiles.is_empty();
        if options.is_empty()
            || stack.is_for_production()
            || (stack.has_application(folder) && !has_platform)
        {
            return Ok(Input::Compose(Box::new(stack)));
        }
        facts.took(&stack.files[0], "left out the services, which seem to be for development");
        for name in stack.workers() {
            facts.warn(&stack.files[0], format!("`{name}` seems to be a worker; check that the cluster file has a group for it, and its queue"));
        }
        options.extend(stack.may_serve(folder).then(|| stack.files[0].clone()));
    } else if let Some(file) = folder.own_files().find(|path| {
        !path.starts_with('.')
            && meaning::has_word(path, "compose")
            && meaning::ends_in(path, "yml yaml")
    }) {
        facts.warn(file, "it was not read; if it has the project's services, copy it to ./compose.yaml, adjust its paths, and repeat this");
    }
    facts.questions.extend((options.len() > 1).then_some(Question::From(options)));
    Ok(match (dockerfiles.into_iter().next(), builder) {
        (Some(file), _) => Input::Dockerfile(Box::new(file)),
        (None, Some(manifest)) => Input::Builder(manifest.to_owned()),
        (None, None) => Input::Source,
    })
}

/// Reads the files that count however the application is built.
fn read_settings(folder: &Folder<'_>, platforms: &Platforms, inputs: &Inputs, facts: &mut Facts) {
    platforms.add_facts_of_heroku(facts);
    env_files::read(folder, facts);
    // With --from, a Compose file that is not valid is of no concern.
    if let Ok(Some(stack)) = Stack::find(folder, inputs) {
        for engine in stack.engines(folder) {
            facts.need(&stack.files[0], engine);
        }
    }
    frameworks::read(folder, facts);
}

fn read_procfile(folder: &Folder<'_>, name: &str, skipped: &str, facts: &mut Facts) -> Result<()> {
    if folder.has(name) {
        let source = source::read(&folder.dir.join(name))?;
        for process in procfile::parse(&source)?
            .iter()
            .filter(|process| !meaning::is_one_of(process.name, skipped))
        {
            facts.add_command(name, process.name, process.command);
        }
    }
    Ok(())
}

fn of_dockerfile(
    mut file: Dockerfile,
    folder: &Folder<'_>,
    platforms: &Platforms,
    inputs: &Inputs,
    facts: &mut Facts,
) -> Result<Code> {
    file.target = platforms.of_build("target").or(file.target);
    let stage = file.stage();
    facts.took(
        &file.path,
        file.target
            .as_ref()
            .map_or("the build".to_owned(), |name| format!("the build of stage {name}")),
    );
    platforms.add_facts_of_image(facts);
    facts.set_port(&file.path, stage.port());
    facts.set_port(KAMAL, folder.has(KAMAL).then_some(80));
    file.add_facts(facts);
    let start = facts.command(WEB).unwrap_or(&stage.command).to_owned();
    let scripts = dockerfile::with_scripts(folder, &format!("{} {start}", stage.entrypoint));
    if !has_word(&scripts, "procfile foreman honcho overmind") && !platforms.deploys_an_image() {
        let is_usable = stage.has_command() && !meaning::is_for_development(&start);
        read_procfile(
            folder,
            "Procfile",
            if is_usable { "web console" } else { "console" },
            facts,
        )?;
    }
    if !stage.has_command()
        && has_word(&stage.base, "node bun")
        && let Some(line) = languages::start_script(folder, facts)
    {
        facts.add_command("package.json", WEB, &line);
    }
    if meaning::is_for_development(facts.command(WEB).unwrap_or(&start)) {
        facts.warn(
            &file.path,
            "its command is for development; set `boot.command` before you deploy",
        );
    }
    if has_word(&scripts, "redis") {
        facts.provided.push(driver_project::Engine::Redis);
    }
    read_settings(folder, platforms, inputs, facts);
    if facts.data.is_empty() {
        frameworks::read_ignored_data(folder, facts);
    }
    if !frameworks::migrates(&scripts) && facts.command(RELEASE).is_none() {
        match frameworks::migration(folder) {
            Some((source, line)) if file.copies_everything() => {
                facts.add_command(source, RELEASE, line);
            }
            _ if !facts.databases.is_empty()
                && !facts.env.keys().any(|name| frameworks::migrates(name)) =>
            {
                facts.warn(
                    &file.path,
                    "no migration is known; unless the program runs its own, add a `release` job",
                );
            }
            _ => {}
        }
    }
    languages::fixed_port(folder, facts);
    if facts.port.is_none() {
        facts.port = Some(PORT_DEFAULT);
        facts.warn(&file.path, format!("it exposes no HTTP port, so the program must listen on $PORT, which is {PORT_DEFAULT}; --port names another"));
    }
    let mut build = file.build();
    for (name, default) in file.args.iter().filter(|(name, _)| meaning::is_usable(name)) {
        let is_setting = facts.variables.contains(name) || has_word(name, "public vite react");
        if is_setting && !meaning::is_secret(name, "") && !default.contains('}') {
            build.args.insert(
                name.clone(),
                format!(
                    "${{{name}:-{}}}",
                    command::escaped(facts.env.get(name).unwrap_or(default))
                ),
            );
        }
    }
    build.args.extend(
        facts.build_args.iter().map(|(name, value)| (name.clone(), command::escaped(value))),
    );
    facts
        .env
        .retain(|name, value| stage.env.get(name) != Some(value) || meaning::ends_in(name, "env"));
    // A Procfile has whole commands, which an entrypoint without a default command would not run.
    let is_program =
        !stage.entrypoint.is_empty() && stage.command.is_empty() && !platforms.deploys_an_image();
    Ok(Code::Image {
        build,
        workdir: stage.workdir,
        entrypoint: is_program.then_some(Value::Flag(false)),
    })
}

fn of_builder(
    manifest: &str,
    folder: &Folder<'_>,
    platforms: &Platforms,
    inputs: &Inputs,
    facts: &mut Facts,
) -> Result<Code> {
    platforms.add_facts_of_image(facts);
    read_settings(folder, platforms, inputs, facts);
    frameworks::read_ignored_data(folder, facts);
    facts.port.get_or_insert(PORT_DEFAULT);
    // A Procfile may name the programs of Heroku's buildpacks.
    let is_of_heroku = folder.has("Procfile");
    read_procfile(folder, "Procfile", "web console", facts)?;
    let (program, words, workdir) = if is_of_heroku {
        ("pack", vec!["sh", "-ec", PACK], "/workspace")
    } else {
        ("railpack", vec![RAILPACK], "/app")
    };
    facts.warn(manifest, format!("there is no Dockerfile, so `shape.build.command` calls `{program}`; install that on this machine, or name another builder"));
    let build = Build {
        context: ".".to_owned(),
        command: words.into_iter().map(str::to_owned).collect(),
        ..Build::default()
    };
    // The entrypoint of a buildpack's image starts `web`.
    let entrypoint = is_of_heroku.then(|| Value::texts(["launcher"]));
    Ok(Code::Image { build, workdir: workdir.to_owned(), entrypoint })
}

fn of_source(
    folder: &Folder<'_>,
    site: &Site,
    platforms: &Platforms,
    inputs: &Inputs,
    facts: &mut Facts,
) -> Result<Code> {
    read_procfile(folder, "Procfile", "console", facts)?;
    let has_procfile = !facts.commands.is_empty();
    // A Procfile without `web` describes a project without a site.
    let has_no_site = has_procfile && facts.command(WEB).is_none() && !site.has_domains();
    platforms.add_facts_of_image(facts);
    facts.port = site.choices.port;
    read_settings(folder, platforms, inputs, facts);
    let mut found = languages::read(folder, facts, &site.choices);
    if has_no_site {
        facts.commands.retain(|(name, _)| name != WEB);
        found.served.clear();
    }
    if !found.served.is_empty() {
        facts.databases.clone_from(&site.choices.with);
        facts.secrets.clear();
        return Ok(Code::Source(found));
    }
    if facts.commands.is_empty() && folder.has("Procfile.dev") {
        read_procfile(folder, "Procfile.dev", "", facts)?;
        facts.warn("Procfile.dev", "there is no Procfile, so these development commands are deployed; check each `boot.command`");
    }
    if facts.commands.is_empty() {
        let hint = "add a Dockerfile, or a Procfile with a line such as `web: ./server --port $PORT`; for another builder, see `shape.build.command`";
        return Err(ImportError::hinted(
            "found no Compose file, Dockerfile, Procfile or manifest that says how to start the project",
            hint,
        ));
    }
    frameworks::read_ignored_data(folder, facts);
    let lines: Vec<_> = facts.commands.iter().map(|(_, line)| line.as_str()).collect();
    if !frameworks::migrates(&dockerfile::with_scripts(folder, &lines.join(" ")))
        && let Some((source, line)) = frameworks::migration(folder)
    {
        facts.add_command(source, RELEASE, line);
    }
    Ok(Code::Source(found))
}
