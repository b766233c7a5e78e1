//! Finds the services whose image the build of another service uses.

use driver_config::BaseImages;
use driver_project::{outcome::Result, template::Template, yaml::Node};
use driver_sections::Build;

use super::project::{Project, Service, rebased};

/// A service with `build`.
pub(super) struct Built<'a> {
    pub(super) service: &'a Service<'a>,
    pub(super) build: &'a Node,
    /// Its settings, with the current values of the variables.
    pub(super) settings: Build,
    /// The name that Compose gives its image.
    pub(super) name: Template,
    /// The positions of the services that it is built from.
    pub(super) bases: Vec<usize>,
    pub(super) is_base: bool,
}

/// The services with `build`, in the order of the file.
pub(super) fn read<'a>(project: &'a Project<'a>) -> Result<Vec<Built<'a>>> {
    let mut all = Vec::new();
    let mut uses = Vec::new();
    for service in &project.services {
        let Some(build) = service.node.section(&["build"])? else { continue };
        let name = project.variables.setting(service.node.get("image"))?;
        let name = name.unwrap_or_else(|| default_name(project, service));
        let (settings, images) = read_build(project, build)?;
        uses.push(images);
        all.push(Built { service, build, settings, name, bases: Vec::new(), is_base: false });
    }
    for base in 0..all.len() {
        let Built { service, build, .. } = all[base];
        // Version 1 of Compose joins the names with an underscore.
        let legacy = format!("{}_{}", project.name, service.node.key);
        if service.node.peek("image").is_none() && uses.iter().any(|used| used.contains(&legacy)) {
            all[base].name = Template::literal(legacy);
        }
        let mut names = vec![all[base].name.value()];
        for tag in build.peek("tags").map_or(&[][..], Node::children) {
            names.push(project.variables.template(tag)?.value());
        }
        // A Dockerfile may start from the published image that its own result then hides.
        names.retain(|name| !uses[base].contains(name));
        for (user, used) in uses.iter().enumerate().filter(|(user, _)| *user != base) {
            if names.iter().any(|name| used.contains(name))
                || service_contexts(all[user].build).any(|(_, name)| name == service.node.key)
            {
                all[user].bases.push(base);
                all[base].is_base = true;
            }
        }
    }
    Ok(all)
}

/// The `additional_contexts` that are `service:NAME`, each with that name.
pub(super) fn service_contexts(build: &Node) -> impl Iterator<Item = (&Node, &str)> {
    let entries = build.peek("additional_contexts").map_or(&[][..], Node::children);
    entries.iter().filter_map(|entry| Some((entry, entry.peek_text()?.strip_prefix("service:")?)))
}

/// The positions `wanted` and all that they are built from, each after its bases.
pub(super) fn with_bases(all: &[Built<'_>], wanted: impl Iterator<Item = usize>) -> Vec<usize> {
    fn add_with_bases(all: &[Built<'_>], at: usize, seen: &mut [bool], order: &mut Vec<usize>) {
        if !std::mem::replace(&mut seen[at], true) {
            for base in &all[at].bases {
                add_with_bases(all, *base, seen, order);
            }
            order.push(at);
        }
    }
    let mut seen = vec![false; all.len()];
    let mut order = Vec::new();
    wanted.for_each(|at| add_with_bases(all, at, &mut seen, &mut order));
    order
}

fn default_name(project: &Project<'_>, service: &Service<'_>) -> Template {
    let name = format!("{}-{}", project.name, service.group).to_lowercase();
    let words = name.split('-').map(|word| word.trim_matches('_')).filter(|word| !word.is_empty());
    Template::literal(words.collect::<Vec<_>>().join("-"))
}

fn read_build(project: &Project<'_>, node: &Node) -> Result<(Build, BaseImages)> {
    let variables = project.variables;
    let text = |key| -> Result<Option<String>> {
        let template = node.get(key).map(|value| variables.template(value)).transpose()?;
        Ok(template.map(|template| template.value()).filter(|value| !value.is_empty()))
    };
    let context = Template::literal(text("context")?.unwrap_or_else(|| ".".to_owned()));
    let mut build = Build {
        context: rebased(&context, node.peek("context").unwrap_or(node)).value(),
        dockerfile: text("dockerfile")?,
        target: text("target")?,
        ..Build::default()
    };
    for entry in node.entries_of("args")? {
        let value = if entry.is_null() {
            variables.get(&entry.key).map(str::to_owned)
        } else {
            Some(variables.template(entry)?.value())
        };
        build.args.extend(value.map(|value| (entry.key.clone(), value)));
    }
    let used = match text("dockerfile_inline")? {
        Some(inline) => BaseImages::in_text(&inline, &build),
        None => BaseImages::of(&build, project.directory),
    };
    Ok((build, used))
}
