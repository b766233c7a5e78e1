//! Makes the project's own services run its code for production, with what its other files add.

use std::{collections::BTreeMap, path::Path};

use driver_project::{
    Choices, Facts, Folder, RELEASE, Secret,
    dockerfile::{Dockerfile, with_scripts},
    env_files, frameworks, meaning,
    meaning::{DEVELOPMENT, has_word, is_one_of},
    platforms,
    secrets::Secrets,
    yaml::{Content, Node},
};

use super::{
    credentials::reference,
    restarts,
    roles::{self, Reader, Role, services_mut},
};
use crate::names;

/// True if the service runs a published image of this project.
pub(super) fn is_published(service: &Node, reader: Reader<'_>) -> bool {
    let folder = reader.folder;
    let image = reader.image(service).to_lowercase();
    let title: String =
        folder.text("README.md").lines().filter(|line| line.starts_with("# ")).take(1).collect();
    let manifests = ["package.json", "Cargo.toml", "pyproject.toml", "composer.json", "go.mod"]
        .map(|file| folder.text(file));
    let named =
        manifests.iter().filter_map(|text| text.lines().find(|line| has_word(line, "name module")));
    let own = [names::of_directory(folder.dir), title].into_iter().chain(named.map(str::to_owned));
    let is_named = |text: String| {
        text.to_lowercase()
            .split(|c: char| !c.is_alphanumeric() && !"-_".contains(c))
            .any(|word| word == image)
    };
    service.peek("build").is_none()
        && !image.is_empty()
        && reader.role(service) == Role::Application
        && own.into_iter().any(is_named)
}

/// The Dockerfile that takes the place of one for development.
pub(super) fn for_production(file: &Dockerfile, reader: Reader<'_>) -> Option<Dockerfile> {
    if !has_word(&file.path, DEVELOPMENT) {
        return Some(Dockerfile::read(reader.folder, &file.path));
    }
    let names = ["Dockerfile.prod", "Dockerfile.production", "Dockerfile"];
    let mut paths = names.iter().map(|name| format!("{}/{name}", file.context));
    Some(Dockerfile::read(reader.folder, &paths.find(|path| reader.folder.has(path))?))
}

/// Replaces builds and commands for development, and builds the checkout in place of its published image.
pub(super) fn use_own_code(root: &mut Node, reader: Reader<'_>, facts: &mut Facts) {
    let source = root.origin.path.display().to_string();
    let own = Dockerfile::all(reader.folder).into_iter().next();
    for service in services_mut(root) {
        let name = service.key.clone();
        let mut better = None;
        if let Some(file) = reader.dockerfile(service) {
            if has_word(&file.path, DEVELOPMENT) || has_word(&file.stage().name, DEVELOPMENT) {
                better = for_production(&file, reader);
                if let Some(other) = &mut better {
                    other.context = file.context;
                }
            }
        } else if is_published(service, reader)
            && let Some(mut file) = own.clone()
        {
            let image = reader.image(service);
            file.target = file
                .stages
                .iter()
                .any(|stage| stage.name == image)
                .then_some(image)
                .or(file.target);
            service.retain(|entry| entry.key != "image");
            service.put_text(&["build", "context"], &file.context);
            better = Some(file);
        }
        if let Some(file) = better {
            facts.took(&file.path, format!("the build of {name}"));
            let build = file.build();
            for (key, value) in [("dockerfile", build.dockerfile), ("target", build.target)] {
                service.put(&["build", key], value.map_or(Content::Null, Content::Text));
            }
        }
        let of_image = reader.dockerfile(service).map(|file| file.stage()).unwrap_or_default();
        let given = roles::command_of(service);
        if meaning::is_for_development(&given)
            && of_image.has_command()
            && !meaning::is_for_development(&of_image.command)
            && service.peek("ports").is_some()
        {
            service.retain(|entry| !is_one_of(&entry.key, "command entrypoint"));
            facts.took(&source, format!("left out the development command of {name}"));
        } else if meaning::is_for_development(if given.is_empty() {
            &of_image.command
        } else {
            &given
        }) {
            facts.warn(&source, format!("{name} runs a command for development; change its `boot.command` before you deploy"));
        }
    }
}

/// Gives the services that are built like `front` the keys, mode, data and migration of the project.
pub(super) fn add_facts(
    root: &mut Node,
    front: &str,
    reader: Reader<'_>,
    secrets: &mut Secrets<'_>,
    facts: &mut Facts,
) {
    let front = &behind(root, front, reader);
    let find = |root: &Node| root.peek("services")?.peek(front).cloned();
    let Some(file) = find(root).and_then(|service| reader.dockerfile(&service)) else { return };
    let stage = file.stage();
    let mut own = Facts::new(&facts.domains, &Choices::default());
    let dir = reader.folder.dir.join(&file.context);
    let folder = &Folder::open(&dir, &[]);
    own.variables = folder.variables();
    let platforms = platforms::Platforms::read(folder, &mut own);
    platforms.add_facts_of_heroku(&mut own);
    env_files::read(folder, &mut own);
    frameworks::read(folder, &mut own);
    file.add_facts(&mut own);
    frameworks::read_ignored_data(folder, &mut own);
    let laptop = env_files::values(folder, ".env");
    // The Compose file says all else.
    own.env.retain(|name, value| {
        // The mode in `.env` reaches only an image that has copied that file.
        let is_read =
            !laptop.contains_key(name) || stage.env.contains_key(name) || file.copies_everything();
        let is_wanted = (is_read && meaning::ends_in(name, "env mode debug"))
            || facts.domains.iter().any(|domain| value.contains(domain));
        is_wanted && stage.env.get(name) != Some(value)
    });
    for service in services_mut(root)
        .iter_mut()
        .filter(|service| reader.dockerfile(service).is_some_and(|other| other.path == file.path))
    {
        let is_set = |service: &Node, name: &str| {
            service.children_of("environment").iter().any(|entry| entry.key == name)
        };
        for (name, value) in &own.env {
            // The code takes any other text for true, even the "0" of its own example.
            let is_only_way_off = value.is_empty() && meaning::ends_in(name, "debug");
            if !is_set(service, name) || is_only_way_off {
                service.put_text(&["environment", name], value.replace('$', "$$"));
                facts.took("the code", name);
            }
        }
        let files = service
            .children_of("env_file")
            .iter()
            .flat_map(Node::texts)
            .map(|path| env_files::values(reader.folder, path));
        let in_files: Vec<_> = files.flat_map(BTreeMap::into_keys).collect();
        for (name, kind) in &own.secrets {
            if *kind == Secret::Random
                && !is_set(service, name)
                && !in_files.contains(name)
                && !is_set(service, &format!("{name}_FILE"))
            {
                secrets.want(name, kind, facts);
                service.put_text(&["environment", name], reference(name));
            }
        }
        // Its env file would have had the passwords that the other services get.
        for name in secrets.generated.intersection(&own.variables) {
            if service.peek("env_file").is_some()
                && !is_set(service, name)
                && !in_files.contains(name)
            {
                service.put_text(&["environment", name], reference(name));
            }
        }
        add_volumes(service, &own.data, &stage.workdir, reader, facts);
    }
    facts.adopt_warnings(own);
    let commands: Vec<_> = root
        .children_of("services")
        .iter()
        .map(roles::command_of)
        .chain([stage.entrypoint, stage.command])
        .collect();
    let line = migration(&file, folder, reader, &with_scripts(reader.folder, &commands.join(" ")));
    let is_taken = root.children_of("services").iter().any(|service| service.key == RELEASE);
    if let Some(((source, line), mut job)) = line.zip(find(root))
        && !is_taken
    {
        job.retain(|entry| {
            is_one_of(
                &entry.key,
                "build depends_on env_file environment secrets user volumes working_dir",
            )
        });
        job.put_text(&["command"], line);
        // `depends_on` may not wait until the database accepts connections.
        job.put_text(&["restart"], "on-failure:5");
        job.put(&["entrypoint"], Content::List(Vec::new()));
        root.put(&["services", RELEASE], job.content);
        root.put_text(
            &["services", front, "depends_on", RELEASE, "condition"],
            "service_completed_successfully",
        );
        facts.took(source, "the migration");
    }
}

/// Warns of the files that a web server would publish.
pub(super) fn check_served_files(root: &Node, reader: Reader<'_>, facts: &mut Facts) {
    let all = root.children_of("services");
    for server in all.iter().filter(|service| reader.role(service) == Role::WebServer) {
        for (source, target) in reader.mounts(server) {
            let dotenv = Reader::path(server, Path::new(&source).join(".env"));
            if source.starts_with('.') && reader.folder.is_tracked(&dotenv) {
                facts.warn(
                    &dotenv,
                    format!(
                        "git tracks it, so {} gets it in {target}; make sure that it is not served",
                        server.key
                    ),
                );
            }
        }
    }
}

/// The volumes that would hide a new image's files, each with the service that has that image.
pub(super) fn built_volumes(root: &Node, reader: Reader<'_>) -> BTreeMap<String, String> {
    let all = root.children_of("services");
    let mut built: Vec<_> = all
        .iter()
        .filter(|service| service.peek("build").is_some() && reader.role(service) != Role::Store)
        .filter(|service| service.peek("profiles").is_none())
        .collect();
    built.sort_by_key(|service| {
        (
            reader.role(service) == Role::WebServer,
            service.key == RELEASE,
            restarts::is_worker(service),
        )
    });
    let servers = all.iter().filter(|service| reader.role(service) == Role::WebServer);
    let served: Vec<_> =
        servers.flat_map(|server| reader.mounts(server)).map(|(source, _)| source).collect();
    let mut found = BTreeMap::new();
    for service in built {
        let workdir = reader.dockerfile(service).map(|file| file.stage().workdir);
        for (source, target) in reader.mounts(service) {
            let is_built = meaning::ends_in(
                &target,
                "static staticfiles assets public dist build modules vendor",
            ) || workdir
                .as_ref()
                .is_some_and(|workdir| Path::new(workdir) == Path::new(&target));
            if is_built || served.contains(&source) {
                found.entry(source).or_insert_with(|| service.key.clone());
            }
        }
    }
    found
}

/// The application that the service `front` passes its requests to, or else that service.
fn behind(root: &Node, front: &str, reader: Reader<'_>) -> String {
    let all = root.children_of("services");
    let server =
        all.iter().find(|service| service.key == front && reader.role(service) == Role::WebServer);
    let called = server.map(|server| server.children_of("depends_on")).unwrap_or_default();
    let mut own = all.iter().filter(|service| {
        service.peek("build").is_some() && reader.role(service) == Role::Application
    });
    own.find(|service| called.iter().any(|entry| entry.key == service.key))
        .map_or(front, |service| &service.key)
        .to_owned()
}

fn migration(
    file: &Dockerfile,
    folder: &Folder<'_>,
    reader: Reader<'_>,
    scripts: &str,
) -> Option<(&'static str, &'static str)> {
    const PRESTART: &str = "scripts/prestart.sh";
    if frameworks::migrates(scripts) {
        None
    } else if reader.folder.has(&Path::new(&file.path).with_file_name(PRESTART).to_string_lossy()) {
        Some((PRESTART, "bash scripts/prestart.sh"))
    } else if file.copies_everything() {
        frameworks::migration(folder)
    } else {
        None
    }
}

/// Adds a volume for each path with data that has none. In development, a mount of the code kept it.
fn add_volumes(
    service: &mut Node,
    data: &[String],
    workdir: &str,
    reader: Reader<'_>,
    facts: &mut Facts,
) {
    let mut kept = reader.mounts(service);
    kept.retain(|(source, _)| !is_one_of(source, ". ./"));
    let mut items = service.children_of("volumes").to_vec();
    for path in
        data.iter().map(|path| Path::new(workdir).join(path)).filter(|path| path.is_absolute())
    {
        if kept
            .iter()
            .any(|(_, target)| path.starts_with(target) || Path::new(target).starts_with(&path))
            || path.extension().is_some()
        {
            continue;
        }
        let path = path.display().to_string();
        facts.took("the code", format!("data in {path}"));
        items.push(service.sibling("", Content::Text(format!("{}:{path}", names::valid(&path)))));
    }
    service.put(&["volumes"], Content::List(items));
}
