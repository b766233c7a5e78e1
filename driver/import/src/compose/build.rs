//! The keys `image` and `build`. A build that `shape.build` cannot express becomes a shell command.

use driver_config::BaseImages;
use driver_project::{
    meaning::{is_credential, is_one_of},
    outcome::Rank,
    template::{Template, Variable},
    yaml::{Node, Variables},
};
use driver_sections::Build;
use reconciler_core::tree::CollectTree as _;

use super::project::{Project, Service};
use crate::document::{Table, Value};

/// The keys of `build` with one value or a list, and their options of `docker build`.
const OPTIONS: [(&str, &str); 8] = [
    ("target", "--target"),
    ("network", "--network"),
    ("shm_size", "--shm-size"),
    ("tags", "-t"),
    ("cache_from", "--cache-from"),
    ("cache_to", "--cache-to"),
    ("extra_hosts", "--add-host"),
    ("ssh", "--ssh"),
];

/// A service with `build`.
struct Built<'a> {
    service: &'a Service<'a>,
    node: &'a Node,
    /// Its context, from the project's directory.
    context: Template,
    /// Its settings, with the current values of the variables.
    settings: Build,
    /// The images that its Dockerfile starts from.
    uses: BaseImages,
    /// The name that Compose gives its image.
    name: Template,
    /// The positions of the services that it is built from.
    bases: Vec<usize>,
    /// The value of `shape.build`. `None` if it needs a command.
    shape: Option<Value>,
}

/// The builds of a project, in the order of the file.
pub(super) struct Images<'a>(Vec<Built<'a>>);

impl<'a> Images<'a> {
    pub(super) fn read(project: &'a Project<'a>) -> Self {
        let all = project.services.iter().filter_map(|service| Built::read(project, service));
        let mut all: Vec<_> = all.collect();

        for base in 0..all.len() {
            let service = all[base].service.node;
            // Version 1 of Compose joins the names with an underscore.
            let legacy = format!("{}_{}", project.name, service.key);
            if !service.has("image") && all.iter().any(|user| user.uses.contains(&legacy)) {
                all[base].name = Template::literal(legacy);
            }

            let tags = all[base].node.children_of("tags").iter().map(|tag| tag.template().value());
            let mut names: Vec<_> = tags.chain([all[base].name.value()]).collect();
            // A Dockerfile may start from the published image that its own result then hides.
            names.retain(|name| !all[base].uses.contains(name));
            let mut is_base = false;
            for user in all.iter_mut().filter(|user| user.service.node.key != service.key) {
                let is_named = names.iter().any(|name| user.uses.contains(name));
                if is_named || user.contexts_of(service).next().is_some() {
                    user.bases.push(base);
                    is_base = true;
                }
            }
            all[base].shape = all[base].shape(is_base, project.target.site.is_some());
        }

        // A command runs before `up`, so its bases need commands too.
        let mut images = Self(all);
        for at in images.with_bases(|built| built.shape.is_none()) {
            images.0[at].shape = None;
        }
        images
    }

    /// The build that makes the image of `service`.
    fn builder(&self, service: &Service<'_>) -> Option<&Built<'a>> {
        let untagged = |name: Template| name.value().trim_end_matches(":latest").to_owned();
        self.0.iter().find(|built| built.service.group == service.group).or_else(|| {
            let wanted = untagged(service.node.get("image")?.template());
            self.0.iter().find(|built| untagged(built.name.clone()) == wanted)
        })
    }

    pub(super) fn settings(&self, service: &Service<'_>) -> Option<&Build> {
        self.builder(service).map(|built| &built.settings)
    }

    pub(super) fn has_shape(&self, service: &Service<'_>) -> bool {
        self.builder(service).is_some_and(|built| built.shape.is_some())
    }

    /// Writes `shape.build` or `shape.image`.
    pub(super) fn write(&self, service: &Service<'_>, table: &mut Table) {
        let node = service.node;
        match (self.builder(service), node.get("image")) {
            (Some(Built { shape: Some(shape), .. }), _) => table.set("shape.build", shape.clone()),
            (Some(built), _) => table.set("shape.image", built.name.clone()),
            (None, Some(image)) => table.set("shape.image", image.template()),
            _ => node.fail(format!("the service `{}` needs `image` or `build`", node.key)),
        }
    }

    /// The commands for the enabled services without `shape.build`, each after those of its bases.
    pub(super) fn commands(&self, project: &Project<'_>) -> Vec<String> {
        let enabled = project.services.iter().filter(|service| service.is_enabled());
        let used: Vec<_> =
            enabled.filter_map(|one| Some(&self.builder(one)?.service.group)).collect();
        let needed = self.with_bases(|built| used.contains(&&built.service.group));

        let mut commands = Vec::new();
        for at in self.with_bases(|built| built.shape.is_none()) {
            let command = self.0[at].command(project, &self.0);
            if !needed.contains(&at) {
                self.0[at].node.note(format!("before the group gets a node, run: {command}"));
            } else if !commands.contains(&command) {
                commands.push(command);
            }
        }
        commands
    }

    /// The positions of the `wanted` builds and all that they are built from, each after its bases.
    fn with_bases(&self, wanted: impl Fn(&Built<'_>) -> bool) -> Vec<usize> {
        fn visit(all: &[Built<'_>], at: usize, seen: &mut [bool], order: &mut Vec<usize>) {
            if !std::mem::replace(&mut seen[at], true) {
                all[at].bases.iter().for_each(|base| visit(all, *base, seen, order));
                order.push(at);
            }
        }

        let mut seen = vec![false; self.0.len()];
        let mut order = Vec::new();
        for at in (0..self.0.len()).filter(|at| wanted(&self.0[*at])) {
            visit(&self.0, at, &mut seen, &mut order);
        }
        order
    }
}

impl<'a> Built<'a> {
    fn read(project: &Project<'_>, service: &'a Service<'a>) -> Option<Self> {
        let node = service.node.get("build")?.as_map();
        let usual = format!("{}-{}", project.name, service.group).to_lowercase();
        let words = usual.split('-').map(|word| word.trim_matches('_'));
        let usual = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
        let name = service.node.setting_of("image").unwrap_or(Template::literal(usual));

        let mut context = node.setting_of("context").unwrap_or(Template::literal("."));
        if !is_remote(&context.value()) {
            context = node.peek("context").unwrap_or(node).rebased(&context);
        }
        let settings = settings(node);
        let uses = match node.setting_of("dockerfile_inline") {
            Some(inline) => BaseImages::in_text(&inline.value(), &settings),
            None => BaseImages::of(&settings, project.directory),
        };
        Some(Self { service, node, context, settings, uses, name, bases: Vec::new(), shape: None })
    }

    /// Its `additional_contexts` that are the image of `service`.
    fn contexts_of(&self, service: &Node) -> impl Iterator<Item = &Node> {
        let entries = self.node.children_of("additional_contexts").iter();
        entries.filter(|entry| entry.text_at(&[]).strip_prefix("service:") == Some(&service.key))
    }

    /// `None` for a key that `shape.build` lacks, a remote context, or an argument that only a shell can pass.
    ///
    /// A site must be built by each `up`, so it does without the keys that leave the image's files as they are.
    fn shape(&self, is_base: bool, is_site: bool) -> Option<Value> {
        let is_known = |key: &str| {
            is_one_of(key, "context dockerfile target args")
                || key.starts_with("x-")
                || (is_site && is_one_of(key, "cache_from cache_to labels platforms pull"))
        };
        let is_local = !is_remote(&self.context.value()) && !self.context.value().starts_with('~');
        if !is_local || !self.node.children().iter().all(|entry| is_known(&entry.key)) {
            return None;
        }

        let mut args = Value::Absent;
        for entry in self.node.entries_of("args") {
            let value = entry.peek_assigned();
            let has_credential =
                value.variables().iter().any(|variable| is_credential(&variable.name));
            if entry.key.contains('$') || (!is_site && (entry.is_null() || has_credential)) {
                return None;
            }

            // Without a value, the default in the Dockerfile applies.
            entry.accept();
            if has_credential {
                entry.note_as(Rank::Action, "not imported: an argument cannot have a credential; if the build needs it, use `shape.build.secrets`, or rename a variable that is public");
            } else if !entry.is_null() || !value.value().is_empty() {
                args = args.and(&entry.key, entry.parse(&entry.assigned()));
            }
        }

        let all = Value::with("context", self.context.clone())
            .and("dockerfile", self.node.setting_of("dockerfile"))
            .and("target", self.node.setting_of("target"))
            .and("args", args)
            .and("tag", is_base.then(|| self.name.clone()));
        Some(all.or_only_entry())
    }

    fn command(&self, project: &Project<'_>, all: &[Built<'_>]) -> String {
        let node = self.node;
        let mut options = vec![("-t", self.name.clone())];
        options.extend(self.service.node.setting_of("platform").map(|name| ("--platform", name)));
        for base in all {
            for entry in self.contexts_of(base.service.node) {
                node.entries_of("additional_contexts");
                entry.accept();
                let context =
                    base.name.edit(|image| format!("{}=docker-image://{image}", entry.key));
                options.push(("--build-context", context));
            }
        }
        let is_map = |key| node.peek(key).is_some_and(Node::is_map);
        for (key, option) in OPTIONS.iter().filter(|(key, _)| !is_map(key)) {
            let values = node.one_or_more(key).iter().filter_map(Node::setting);
            options.extend(values.map(|value| (*option, value)));
        }
        for (key, option) in [("args", "--build-arg"), ("labels", "--label")] {
            options.extend(node.entries_of(key).iter().map(|entry| (option, assignment(entry))));
        }

        let mut words = vec!["docker build".to_owned()];
        for (option, value) in &options {
            words.push(format!("{option} {}", word(value, project.variables)));
        }
        for (key, option) in [("no_cache", "--no-cache"), ("pull", "--pull")] {
            words.extend((node.flag_of(key) == Some(true)).then(|| option.to_owned()));
        }
        self.locate(project, &mut words);
        words.join(" ")
    }

    /// Adds the Dockerfile and the context, as paths from the current directory.
    fn locate(&self, project: &Project<'_>, words: &mut Vec<String>) {
        let word = |text: &Template| word(text, project.variables);
        let value = self.context.value();
        let directory = project.directory.to_string_lossy();
        let context = self.context.edit(|path| match (&*directory, path) {
            _ if is_remote(&value) || value.starts_with(['/', '~']) => path.to_owned(),
            ("", _) if path.starts_with('-') => format!("./{path}"),
            ("", _) => path.to_owned(),
            (_, "." | "./") => directory.to_string(),
            _ => format!("{directory}/{}", path.trim_start_matches("./")),
        });

        if let Some(inline) = self.node.get("dockerfile_inline") {
            let lines: Vec<_> =
                inline.text().lines().map(|line| word(&inline.parse(line))).collect();
            words.insert(0, format!("printf '%s\\n' {} |", lines.join(" ")));
            words.push("-f -".to_owned());
        } else if let Some(file) = self.node.setting_of("dockerfile") {
            // Compose looks for the Dockerfile in the context, and `docker` in the current directory.
            let is_here = context.as_literal() == Some(".");
            let is_whole = is_here || is_remote(&value) || file.value().starts_with('/');
            let within = word(&context.edit(|path| format!("{}/", path.trim_end_matches('/'))));
            words.push(format!("-f {}{}", if is_whole { "" } else { &within }, word(&file)));
        }
        words.push(word(&context));
    }
}

/// The key `build` with the current values of its variables, and its non-empty arguments. Nothing is marked.
pub(super) fn settings(build: &Node) -> Build {
    let given = |key| Some(build.value_at(&[key])).filter(|text| !text.is_empty());
    let context = build.peek("context").unwrap_or(build).path(&build.value_at(&["context"]));
    let entries = build.children_of("args").iter();
    let args = entries.map(|entry| (entry.key.clone(), entry.peek_assigned().value()));
    let args = args.filter(|(_, value)| !value.is_empty()).collect_tree();
    let dockerfile = given("dockerfile");
    Build { context, dockerfile, target: given("target"), args, ..Build::default() }
}

/// `NAME=VALUE` for an argument or a label.
fn assignment(entry: &Node) -> Template {
    let variables = &entry.origin.variables;
    let key = &entry.key;
    entry.accept();
    // Without a value, `docker` reads the variable of that name, but not from `.env`.
    let value = entry.parse(&match entry.is_null() {
        true if variables.is_from_file(key) => format!("{key}=${key}"),
        true => key.clone(),
        false => format!("{key}={}", entry.text()),
    });

    for Variable { name, .. } in value.variables() {
        if variables.is_from_file(name) && is_credential(name) {
            entry.note(format!(
                "export {name} before you build, because the command does not read `.env`"
            ));
        }
    }
    value
}

fn is_remote(context: &str) -> bool {
    context.contains("://") || context.starts_with("git@") || context.starts_with("github.com/")
}

/// Quotes one word for a shell, which expands the variables.
fn word(template: &Template, variables: &Variables) -> String {
    let quoted =
        template.render(quote, |variable| format!("\"{}\"", expansion(variable, variables)));
    if quoted.is_empty() { "''".to_owned() } else { quoted }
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

fn quote(text: &str) -> String {
    if let Some(rest) = text.strip_prefix("~/") {
        return format!("~/{}", quote(rest));
    }
    if text.chars().all(|c| c.is_ascii_alphanumeric() || "_-+=./:,@".contains(c)) {
        return text.to_owned();
    }
    if !text.contains(char::is_control) {
        return format!("'{}'", text.replace('\'', "'\\''"));
    }

    // A command is printed on one line, so a line break is left to `printf`.
    let escape = |c: char| match c {
        '\0'..' ' | '\x7f' | '\\' => format!("\\0{:03o}", u32::from(c)),
        _ => c.to_string(),
    };
    let escaped: String = text.chars().map(escape).collect();
    format!("\"$(printf %b {})\"", shell_words::quote(&escaped))
}
