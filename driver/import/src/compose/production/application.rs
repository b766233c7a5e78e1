//! Makes the project's own services run its code for production, with what its other files add.

use std::path::Path;

use driver_project::{
    Engine, Facts, Folder, RELEASE, Secret, check,
    dockerfile::{Dockerfile, with_scripts},
    env_files::is_database_file,
    frameworks,
    meaning::{DEVELOPMENT, ends_in, has_word, is_for_development, is_one_of},
    platforms,
    yaml::{Content, Node},
};

use super::{
    credentials::reference,
    roles::{self, Role, Service},
};
use crate::{names, site::Front};

/// The keys of a service that its migration needs too.
const INHERITED: &str =
    "build image depends_on env_file environment secrets user volumes working_dir";

/// The Dockerfile of a service, or the one that takes its place if it is for development.
pub(super) fn for_production(service: &Service, folder: &Folder) -> Option<Dockerfile> {
    let file = service.dockerfile.clone()?;
    if !has_word(&file.path, DEVELOPMENT) && !has_word(&file.stage().name, DEVELOPMENT) {
        return Some(file);
    }
    let beside =
        [".prod", ".production", ""].map(|end| format!("{}/Dockerfile{end}", file.context));
    let own = Some(&file.path).filter(|path| !has_word(path, DEVELOPMENT));
    let other = own.into_iter().chain(&beside).find(|path| folder.has(path))?;
    Some(Dockerfile { context: file.context.clone(), ..Dockerfile::read(folder, other) })
}

/// `path`, which starts at the project's folder, as the file of `service` would write it.
fn from_file_of(service: &Node, path: &str) -> String {
    "../".repeat(service.origin.base.components().count()) + path
}

/// Replaces a build, a command and modes for development.
pub(super) fn use_production(node: &mut Node, folder: &Folder, facts: &mut Facts) {
    let source = node.origin.path.display().to_string();
    let service = Service::read(node, folder);
    let name = &service.key;
    let Some(given) = &service.dockerfile else { return };
    let file = for_production(&service, folder).unwrap_or(given.clone());
    facts.read_files.push(file.path.clone());
    if given.path != file.path || given.target != file.target {
        facts.guess(&file.path, check::BUILD, format!("it builds {name} for production"));
        node.put(&["build", "dockerfile"], file.name().map_or(Content::Null, Content::Text));
        node.put(&["build", "target"], file.target.clone().map_or(Content::Null, Content::Text));
    }

    let stage = file.stage();
    let command = service.command();
    let has_better = stage.has_command() && !is_for_development(&stage.command);
    if is_for_development(&command) && has_better && service.has("ports") {
        node.retain(|entry| !is_one_of(&entry.key, "command entrypoint"));
        let guess =
            format!("the image's command replaces that of {name}, which is for development");
        facts.guess(&source, check::BUILD, guess);
    } else if is_for_development(if command.is_empty() { &stage.command } else { &command }) {
        facts.warn(&source, format!("the command of {name} seems to be for development; change its `boot.command` before you deploy"));
    }

    for entry in node.children_of_mut("environment") {
        let key = entry.key.clone();
        let value = entry.value_at(&[]);
        let is_mode = ends_in(&key, "env environment mode module active settings");
        if !is_mode || !has_word(&value, DEVELOPMENT) {
            continue;
        }
        if let Some(own) = stage.env.get(&key).filter(|own| !has_word(own, DEVELOPMENT)) {
            facts.took(&file.path, format!("{key}={own} in place of {value}"));
            entry.put_text(&[], own.replace('$', "$$"));
        } else if !ends_in(&key, "env environment") {
            facts.warn(&source, format!("{key}={value} of {name} seems to be for development; change it before you deploy"));
        }
    }
}

/// Gives the services that have the image of the site's application what the project's other files say.
pub(super) fn add_facts(root: &mut Node, front: &Front, folder: &Folder, facts: &mut Facts) {
    let source = root.origin.path.display().to_string();
    let all = roles::services(root, folder);
    let served = all.iter().filter(|service| front.ports.contains_key(&service.key));
    let main = served.min_by_key(|service| (!service.is_own(), service.role == Role::WebServer));
    let Some(main) = main else { return };

    // The settings of Django may take any text for true, even the "0" of their own example.
    let given = main.children_of("environment").iter().map(|entry| entry.key.clone());
    facts.settled.extend(given.filter(|name| !ends_in(name, "debug")));
    facts.is_stack = true;
    facts.is_image = true;
    facts.has_public_port = main.text_at(&["network_mode"]) == "host";
    facts.has_declared_data = main.mounts.iter().any(|(source, _)| !folder.has_files(source));
    facts.databases.extend(all.iter().filter_map(|service| Engine::named(&service.image)));
    platforms::heroku(folder, facts);
    // The Compose file has all other databases, so none is guessed.
    facts.provided.extend([Engine::Postgres, Engine::Redis]);

    let stage = main.stage();
    if let Some(file) = &main.dockerfile {
        let commands = all.iter().map(Service::command).chain([stage.entrypoint, stage.command]);
        let scripts = with_scripts(folder, &commands.collect::<Vec<_>>().join(" "));
        file.add_facts(facts);
        frameworks::read(&folder.inside(file.application()), Some(file), &scripts, facts);
    } else {
        let image = main.value_at(&["image"]);
        facts.warn(&source, format!("{} runs the published image {image}, so changes in this folder are not deployed; for those, give it a `build`", main.key));
        frameworks::trust(&source, frameworks::TRUST_OF_PYTHON, facts);
    }
    let is_given =
        |name: &str| main.has_variable(name) || main.has_variable(&format!("{name}_FILE"));
    facts.secrets.retain(|name, _| !is_given(name));

    let path_of = |service: &Service| service.dockerfile.as_ref().map(|file| file.path.clone());
    for (node, service) in root.children_of_mut("services").iter_mut().zip(&all) {
        if path_of(service) == path_of(main) && (main.has("build") || service.image == main.image) {
            add_to(node, service, &stage.workdir, facts);
        }
    }

    if let Some(line) = facts.command(RELEASE)
        && root.peek_at(&["services", RELEASE]).is_none()
        && let Some(mut job) = root.peek_at(&["services", &main.key]).cloned()
    {
        job.retain(|entry| is_one_of(&entry.key, INHERITED));
        job.put_text(&["command"], shell_words::join(["sh", "-c", line]).replace('$', "$$"));
        // `depends_on` may not wait until the database accepts connections.
        job.put_text(&["restart"], "on-failure:5");
        job.put(&["entrypoint"], Content::List(Vec::new()));
        root.put(&["services", RELEASE], job.content);
        let condition = ["services", &main.key, "depends_on", RELEASE, "condition"];
        root.put_text(&condition, "service_completed_successfully");
    }
}

/// Adds to `node` the variables and the volumes of `facts` that `service` lacks.
fn add_to(node: &mut Node, service: &Service, workdir: &str, facts: &Facts) {
    let plain = facts.env.iter().map(|(name, value)| (name, value.replace('$', "$$")));
    let secrets =
        facts.secrets.iter().filter(|(_, it)| matches!(it, Secret::Required | Secret::Random));
    for (name, value) in plain.chain(secrets.map(|(name, _)| (name, reference(name)))) {
        if !service.has_variable(name) || value.is_empty() {
            node.put_text(&["environment", name], value);
        }
    }

    // It has the passwords that the other services get, and the secrets that the user adds.
    let mut own = node.sibling("", Content::Null);
    own.put_text(&["path"], from_file_of(node, &facts.secrets_file));
    own.put_text(&["required"], "false");
    node.push("env_file", own.content);

    // In development, a mount of the code kept this data, or one that stays on the laptop.
    let kept =
        service.mounts.iter().filter(|(it, _)| !roles::is_code(it) && !it.starts_with("~/."));
    for path in facts.data.iter().map(|path| Path::new(workdir).join(path)) {
        let overlaps =
            |other: &String| path.starts_with(other) || Path::new(other).starts_with(&path);
        let is_kept = kept.clone().any(|(_, target)| overlaps(target));
        let path = path.display().to_string();
        if !is_kept && path.starts_with('/') {
            let option = if is_database_file(&path) { ":file" } else { "" };
            node.push("volumes", Content::Text(format!("{}:{path}{option}", names::valid(&path))));
        }
    }
}
