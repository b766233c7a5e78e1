//! The keys `image` and `build`. A build that `shape.build` cannot express becomes a shell command.

use driver_project::{
    meaning::is_credential,
    outcome::{Rank, Result},
    template::{Template, Variable},
    yaml::Node,
};
use driver_sections::Build;

use super::{
    bases,
    bases::Built,
    project::{Project, Service, rebased},
};
use crate::{
    document::{Table, Value},
    variables::Variables,
};

/// The keys of `build` with one value, a list or a mapping, and their options of `docker build`.
const VALUES: [(&str, &str); 3] =
    [("target", "--target"), ("network", "--network"), ("shm_size", "--shm-size")];
const LISTS: [(&str, &str); 5] = [
    ("tags", "-t"),
    ("cache_from", "--cache-from"),
    ("cache_to", "--cache-to"),
    ("extra_hosts", "--add-host"),
    ("ssh", "--ssh"),
];
const MAPS: [(&str, &str); 2] = [("args", "--build-arg"), ("labels", "--label")];

/// The image of one service.
pub(super) enum Image {
    Named(Template),
    /// The value of `shape.build`.
    Built(Value),
}

impl Image {
    pub(super) const fn is_built(&self) -> bool {
        matches!(self, Self::Built(_))
    }

    pub(super) fn write(&self, table: &mut Table) {
        match self {
            Self::Named(name) => table.set("shape.image", Value::text(name.written())),
            Self::Built(settings) => table.set("shape.build", settings.clone()),
        }
    }
}

pub(super) struct Images {
    /// In the order of the project's services.
    pub(super) of_services: Vec<Image>,
    /// The build that makes each of those.
    pub(super) builds: Vec<Option<Build>>,
    /// The commands for the enabled services without `shape.build`, each after those of its bases.
    pub(super) commands: Vec<String>,
}

impl Images {
    pub(super) fn read(project: &Project<'_>) -> Result<Self> {
        let all = bases::read(project)?;
        let mut values =
            all.iter().map(|built| settings(project, built)).collect::<Result<Vec<_>>>()?;
        // A command runs before `up`, so its bases need commands too.
        let by_command = bases::with_bases(&all, (0..all.len()).filter(|at| values[*at].is_none()));
        for at in &by_command {
            values[*at] = None;
        }
        let mut of_services = Vec::new();
        let mut builds = Vec::new();
        let mut enabled = Vec::new();
        for service in &project.services {
            let (name, builder) = image_of(project, &all, service)?;
            let value = builder.and_then(|at| values[at].clone());
            of_services.push(value.map_or(Image::Named(name), Image::Built));
            builds.push(builder.map(|at| all[at].settings.clone()));
            if service.count != Some(Value::Number(0)) {
                enabled.extend(builder);
            }
        }
        let needed = bases::with_bases(&all, enabled.into_iter());
        let mut commands = Vec::new();
        for at in by_command {
            let command = command(project, &all, &all[at])?;
            if !needed.contains(&at) {
                all[at].build.note(format!("before the group gets a node, run: {command}"));
            } else if !commands.contains(&command) {
                commands.push(command);
            }
        }
        for (built, value) in all.iter().zip(&values) {
            if value.is_some()
                && !built.is_base
                && let Some(image) = built.service.node.peek("image")
            {
                image.note_as(Rank::Harmless, "the image is named after its id; `tag` in `shape.build` gives it this name too");
            }
        }
        Ok(Self { of_services, builds, commands })
    }
}

/// The name of a service's image, and the position of the service that builds it.
fn image_of(
    project: &Project<'_>,
    all: &[Built<'_>],
    service: &Service<'_>,
) -> Result<(Template, Option<usize>)> {
    if let Some(own) = all.iter().position(|built| built.service.group == service.group) {
        return Ok((all[own].name.clone(), Some(own)));
    }
    let node = service.node;
    let missing = || node.error(format!("the service `{}` needs `image` or `build`", node.key));
    let name = project.variables.template(node.get("image").ok_or_else(missing)?)?;
    let untagged = |name: &Template| name.value().trim_end_matches(":latest").to_owned();
    let wanted = untagged(&name);
    Ok((name, all.iter().position(|built| untagged(&built.name) == wanted)))
}

fn command(project: &Project<'_>, all: &[Built<'_>], built: &Built<'_>) -> Result<String> {
    let variables = project.variables;
    let mut words = vec![format!("docker build -t {}", word(&built.name, variables))];
    if let Some(platform) = variables.setting(built.service.node.get("platform"))? {
        words.push(format!("--platform {}", word(&platform, variables)));
    }
    for (entry, name) in bases::service_contexts(built.build) {
        let Some(base) = all.iter().find(|other| other.service.node.key == name) else { continue };
        built.build.entries_of("additional_contexts")?;
        entry.accept();
        let context = base.name.edit(|image| format!("{}=docker-image://{image}", entry.key));
        words.push(format!("--build-context {}", word(&context, variables)));
    }
    options(built.build, variables, &mut words)?;
    locate(project, built.build, &mut words)?;
    Ok(words.join(" "))
}

/// The value of `shape.build`. `None` for a key that it lacks, a remote context, or an argument that
/// only a shell can pass.
fn settings(project: &Project<'_>, service: &Built<'_>) -> Result<Option<Value>> {
    let variables = project.variables;
    let build = service.build;
    let keys = ["context", "dockerfile", "target", "args"];
    let is_known = |entry: &Node| keys.contains(&entry.key.as_str()) || entry.key.starts_with("x-");
    if !build.children().iter().all(is_known) {
        return Ok(None);
    }
    let context =
        variables.setting(build.get("context"))?.unwrap_or_else(|| Template::literal("."));
    if is_remote(&context.value()) || context.value().starts_with('~') {
        return Ok(None);
    }
    let context = Value::text(rebased(&context, build.peek("context").unwrap_or(build)).written());
    let mut args = Vec::new();
    for entry in build.entries_of("args")? {
        let Ok(text) = entry.text() else { return Ok(None) };
        let value = variables.parse(text, entry)?;
        if value.variables().iter().any(|it| is_credential(&it.name)) || entry.key.contains('$') {
            return Ok(None);
        }
        entry.accept();
        args.push((entry.key.clone(), Value::text(value.written())));
    }
    let text =
        |key| Result::Ok(variables.setting(build.get(key))?.map(|it| Value::text(it.written())));
    let (dockerfile, target) = (text("dockerfile")?, text("target")?);
    let args = (!args.is_empty()).then_some(Value::Table(args));
    let tag = service.is_base.then(|| Value::text(service.name.written()));
    if dockerfile.is_none() && target.is_none() && args.is_none() && tag.is_none() {
        return Ok(Some(context));
    }
    let context = ("context", Some(context));
    Ok(Some(Value::fields([
        context,
        ("dockerfile", dockerfile),
        ("target", target),
        ("args", args),
        ("tag", tag),
    ])))
}

fn is_remote(context: &str) -> bool {
    context.contains("://") || context.starts_with("git@") || context.starts_with("github.com/")
}

fn options(build: &Node, variables: &Variables, words: &mut Vec<String>) -> Result<()> {
    let mut add = |option: &str, value: String| words.push(format!("{option} {value}"));
    for (key, option) in VALUES {
        if let Some(value) = variables.setting(build.get(key))? {
            add(option, word(&value, variables));
        }
    }
    for (key, option) in LISTS {
        for item in build.get(key).filter(|list| !list.is_map()).map_or(Ok(&[][..]), Node::items)? {
            add(option, word(&variables.template(item)?, variables));
        }
    }
    for (key, option) in MAPS {
        for entry in build.entries_of(key)? {
            entry.accept();
            // Without a value, `docker` reads the variable of that name, but not from `.env`.
            let text = match entry.text() {
                Ok(value) => format!("{}={value}", entry.key),
                Err(_) if entry.is_null() && variables.is_from_file(&entry.key) => {
                    format!("{0}=${0}", entry.key)
                }
                Err(_) if entry.is_null() => entry.key.clone(),
                Err(error) => return Err(error),
            };
            let value = variables.parse(&text, entry)?;
            for hidden in value
                .variables()
                .iter()
                .filter(|it| variables.is_from_file(&it.name) && is_credential(&it.name))
            {
                entry.note(format!(
                    "export {} before you build, because the command does not read `.env`",
                    hidden.name
                ));
            }
            add(option, word(&value, variables));
        }
    }
    for (key, option) in [("no_cache", "--no-cache"), ("pull", "--pull")] {
        if variables.flag(build.get(key))? == Some(true) {
            words.push(option.to_owned());
        }
    }
    Ok(())
}

/// Adds the Dockerfile and the context, as paths from the current directory.
fn locate(project: &Project<'_>, build: &Node, words: &mut Vec<String>) -> Result<()> {
    let variables = project.variables;
    let context =
        variables.setting(build.get("context"))?.unwrap_or_else(|| Template::literal("."));
    let value = context.value();
    let is_remote = is_remote(&value);
    let directory = project.directory.to_string_lossy();
    let context = if is_remote || value.starts_with(['/', '~']) {
        context
    } else {
        rebased(&context, build.peek("context").unwrap_or(build)).edit(|path| {
            match (&*directory, path) {
                ("", _) if path.starts_with('-') => format!("./{path}"),
                ("", _) => path.to_owned(),
                (_, "." | "./") => directory.to_string(),
                _ => format!("{directory}/{}", path.trim_start_matches("./")),
            }
        })
    };
    if let Some(inline) = build.get("dockerfile_inline") {
        let lines: Vec<String> = inline
            .text()?
            .lines()
            .map(|line| Ok(word(&variables.parse(line, inline)?, variables)))
            .collect::<Result<_>>()?;
        words.insert(0, format!("printf '%s\\n' {} |", lines.join(" ")));
        words.push("-f -".to_owned());
    } else if let Some(file) = variables.setting(build.get("dockerfile"))? {
        // Compose looks for the Dockerfile in the context, and `docker` in the current directory.
        let is_whole =
            is_remote || file.value().starts_with('/') || context.as_literal() == Some(".");
        let within =
            word(&context.edit(|path| format!("{}/", path.trim_end_matches('/'))), variables);
        words.push(format!("-f {}{}", if is_whole { "" } else { &within }, word(&file, variables)));
    }
    words.push(word(&context, variables));
    Ok(())
}

/// Quotes one word for a shell, which expands the variables.
fn word(template: &Template, variables: &Variables) -> String {
    let quoted =
        template.render(quote, |variable| format!("\"{}\"", expansion(variable, variables)));
    if quoted.is_empty() { "''".to_owned() } else { quoted }
}

fn quote(text: &str) -> String {
    if let Some(rest) = text.strip_prefix("~/") {
        return format!("~/{}", quote(rest));
    }
    if text.chars().all(|c| c.is_ascii_alphanumeric() || "_-+=./:,@".contains(c)) {
        return text.to_owned();
    }
    // A command is printed on one line, so a line break is left to `printf`.
    if text.contains(char::is_control) {
        let escape = |c: char| {
            if c.is_ascii_control() || c == '\\' {
                format!("\\0{:03o}", u32::from(c))
            } else {
                c.to_string()
            }
        };
        return format!(
            "\"$(printf %b {})\"",
            shell_words::quote(&text.chars().map(escape).collect::<String>())
        );
    }
    format!("'{}'", text.replace('\'', "'\\''"))
}

/// A variable as it is written between double quotes. A value from `.env` becomes its default.
fn expansion(variable: &Variable, variables: &Variables) -> String {
    let escape = |text: &str| {
        let escaped =
            |c: char| if "\"$`\\}".contains(c) { format!("\\{c}") } else { c.to_string() };
        text.chars().map(escaped).collect::<String>()
    };
    let name = &variable.name;
    if variables.is_from_file(name) && !is_credential(name) && !variable.operator.ends_with('+') {
        return format!("${{{name}:-{}}}", escape(&variable.value()));
    }
    let argument = variable.argument.render(escape, |inner| expansion(inner, variables));
    format!("${{{name}{}{argument}}}", variable.operator)
}
