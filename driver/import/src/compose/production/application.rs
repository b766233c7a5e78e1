//! Makes the project's own services run its code for production, with what its other files add.

use std::path::Path;

use driver_project::{
    Engine, Facts, RELEASE, Secret, check,
    dockerfile::{Dockerfile, with_scripts},
    frameworks,
    meaning::{DEVELOPMENT, base_name, ends_in, has_word, is_for_development, is_one_of},
    platforms,
    yaml::{Content, Node},
};

use super::{
    credentials::reference,
    roles::{self, Reader, Role, has_variable, services_mut},
};
use crate::{compose::convert::Front, names};

/// The keys of a service that its migration needs too.
const INHERITED: &str = "build depends_on env_file environment secrets user volumes working_dir";

/// The Dockerfile of a service, or the one that takes its place if it is for development.
pub(super) fn for_production(service: &Node, reader: Reader<'_>) -> Option<Dockerfile> {
    let file = reader.dockerfile(service)?;
    if !has_word(&file.path, DEVELOPMENT) && !has_word(&file.stage().name, DEVELOPMENT) {
        return Some(file);
    }
    let beside = ["Dockerfile.prod", "Dockerfile.production", "Dockerfile"]
        .map(|name| format!("{}/{name}", file.context));
    let mut paths =
        [&file.path].into_iter().filter(|path| !has_word(path, DEVELOPMENT)).chain(&beside);
    let other = Dockerfile::read(reader.folder, paths.find(|path| reader.folder.has(path))?);
    Some(Dockerfile { context: file.context, ..other })
}

/// Replaces builds, commands and modes for development. The `published` services get the build of `checkout`.
pub(super) fn use_own_code(
    root: &mut Node,
    published: &[String],
    checkout: Option<&Dockerfile>,
    reader: Reader<'_>,
    facts: &mut Facts,
) {
    let source = root.origin.path.display().to_string();
    for service in services_mut(root) {
        let name = service.key.clone();
        let mut better = for_production(service, reader);
        if let Some(file) =
            checkout.filter(|_| published.contains(&name) && service.peek("build").is_none())
        {
            let image = reader.image(service);
            let check = "if that is another program, repeat this with --from and the Dockerfile";
            facts.guess(&source, check, format!("the image {image} of {name} is this project, so the checkout is built in its place"));
            let stage = file.stages.iter().any(|stage| stage.name == image).then_some(image);
            better = Some(Dockerfile { target: stage.or(file.target.clone()), ..file.clone() });
            service.retain(|entry| entry.key != "image");
            let up = "../".repeat(service.origin.base.components().count());
            service.put_text(&["build", "context"], up + &file.context);
        }
        let Some(file) = better.or(reader.dockerfile(service)) else { continue };
        facts.read_files.push(file.path.clone());
        if reader
            .dockerfile(service)
            .is_some_and(|given| (&given.path, &given.target) != (&file.path, &file.target))
        {
            facts.guess(&file.path, check::BUILD, format!("it builds {name} for production"));
            service.put(&["build", "dockerfile"], file.name().map_or(Content::Null, Content::Text));
            service.put(
                &["build", "target"],
                file.target.clone().map_or(Content::Null, Content::Text),
            );
        }

        let stage = file.stage();
        let given = roles::command_of(service);
        if is_for_development(&given)
            && stage.has_command()
            && !is_for_development(&stage.command)
            && service.peek("ports").is_some()
        {
            service.retain(|entry| !is_one_of(&entry.key, "command entrypoint"));
            facts.guess(
                &source,
                check::BUILD,
                format!("the image's command replaces that of {name}, which is for development"),
            );
        } else if is_for_development(if given.is_empty() { &stage.command } else { &given }) {
            facts.warn(&source, format!("{name} runs a command for development; change its `boot.command` before you deploy"));
        }

        for entry in service.peek_mut("environment").map(Node::children_mut).unwrap_or_default() {
            let value = reader.value(entry, &[]);
            if !ends_in(&entry.key, "env environment mode module active settings")
                || !has_word(&value, DEVELOPMENT)
            {
                continue;
            }
            if let Some(own) = stage.env.get(&entry.key).filter(|own| !has_word(own, DEVELOPMENT)) {
                facts.took(&file.path, format!("{}={own} in place of {value}", entry.key));
                entry.put_text(&[], own.replace('$', "$$"));
            } else if !ends_in(&entry.key, "env environment") {
                facts.warn(&source, format!("{}={value} of {name} seems to be for development; change it before you deploy", entry.key));
            }
        }
    }
}

/// Gives the services that are built like the site's application what the project's other files say.
pub(super) fn add_facts(root: &mut Node, front: &Front, reader: Reader<'_>, facts: &mut Facts) {
    let source = root.origin.path.display().to_string();
    let all = root.children_of("services").to_vec();
    let server = all
        .iter()
        .find(|service| service.key == front.service && reader.role(service) == Role::WebServer);
    let sites = all.iter().filter(|service| {
        service.key == front.service
            || server.is_some_and(|server| {
                reader.role(service) == Role::Application && roles::depends_on(server, &service.key)
            })
    });
    let Some(main) =
        sites.min_by_key(|service| (!reader.is_own(service), service.key == front.service))
    else {
        return;
    };
    // The settings of Django may take any text for true, even the "0" of their own example.
    let given = main.children_of("environment").iter().map(|entry| entry.key.clone());
    facts.settled.extend(given.filter(|name| !ends_in(name, "debug")));
    facts.is_stack = true;
    facts.is_image = true;
    facts.has_public_port = main.text_at(&["network_mode"]) == "host";

    facts.has_declared_data = reader
        .mounts(main)
        .iter()
        .any(|(source, _)| !source.is_empty() && reader.folder.below(source).next().is_none());
    let images = all.iter().map(|service| service.text_at(&["image"]));
    facts.databases.extend(images.filter_map(|image| Engine::named(base_name(image))));

    platforms::heroku(reader.folder, facts);
    // The Compose file has all other databases, so none is guessed.
    facts.provided.extend([Engine::Postgres, Engine::Redis]);
    let file = reader.dockerfile(main);
    let mut migration = None;
    if let Some(file) = &file {
        let stage = file.stage();
        let commands: Vec<_> =
            all.iter().map(roles::command_of).chain([stage.entrypoint, stage.command]).collect();
        let scripts = with_scripts(reader.folder, &commands.join(" "));
        file.add_facts(facts);
        migration = frameworks::read(
            &reader.folder.inside(file.application()),
            Some(file),
            &scripts,
            facts,
        );
    } else {
        let image = reader.value(main, &["image"]);
        facts.warn(&source, format!("{} runs the published image {image}, so changes in this folder are not deployed; for those, give it a `build`", main.key));
        frameworks::trust(&source, frameworks::TRUST_OF_PYTHON, facts);
    }
    facts.secrets.retain(|name, _| {
        !has_variable(main, name) && !has_variable(main, &format!("{name}_FILE"))
    });

    let workdir = file.as_ref().map(|file| file.stage().workdir).unwrap_or_default();
    let is_alike = |service: &Node| {
        service.key == main.key
            || file
                .as_ref()
                .zip(reader.dockerfile(service))
                .is_some_and(|(own, other)| own.path == other.path)
    };
    for service in services_mut(root).iter_mut().filter(|service| is_alike(service)) {
        add_to(service, &workdir, reader, facts);
    }

    let job = root.children_of("services").iter().find(|service| service.key == main.key).cloned();
    if let Some(((source, line), mut job)) =
        migration.zip(job).filter(|_| all.iter().all(|service| service.key != RELEASE))
    {
        job.retain(|entry| is_one_of(&entry.key, INHERITED));
        job.put_text(&["command"], line);
        // `depends_on` may not wait until the database accepts connections.
        job.put_text(&["restart"], "on-failure:5");
        job.put(&["entrypoint"], Content::List(Vec::new()));
        root.put(&["services", RELEASE], job.content);
        let condition = ["services", &main.key, "depends_on", RELEASE, "condition"];
        root.put_text(&condition, "service_completed_successfully");
        facts.guess(&source, check::MIGRATION, "the migration");
    }
}

/// Adds the variables and the volumes of `facts` that the service lacks.
fn add_to(service: &mut Node, workdir: &str, reader: Reader<'_>, facts: &Facts) {
    let plain = facts.env.iter().map(|(name, value)| (name, value.replace('$', "$$")));
    let secrets =
        facts.secrets.iter().filter(|(_, kind)| matches!(kind, Secret::Required | Secret::Random));
    for (name, value) in plain.chain(secrets.map(|(name, _)| (name, reference(name)))) {
        if !has_variable(service, name) || value.is_empty() {
            service.put_text(&["environment", name], value);
        }
    }

    // It has the passwords that the other services get, and the secrets that the user adds.
    let mut own = service.sibling("", Content::Null);
    own.put_text(
        &["path"],
        "../".repeat(service.origin.base.components().count()) + &facts.secrets_file,
    );
    own.put_text(&["required"], "false");
    service.push("env_file", own.content);

    // In development, a mount of the code kept this data.
    let mut kept = reader.mounts(service);
    kept.retain(|(source, _)| !is_one_of(source, ". ./"));
    for path in facts.data.iter().map(|path| Path::new(workdir).join(path)) {
        let is_kept = kept
            .iter()
            .any(|(_, target)| path.starts_with(target) || Path::new(target).starts_with(&path));
        if !is_kept && path.is_absolute() && path.extension().is_none() {
            let path = path.display().to_string();
            service.push("volumes", Content::Text(format!("{}:{path}", names::valid(&path))));
        }
    }
}
