//! Writes the groups of one application, which runs from its source or from one image.

use std::{collections::BTreeMap, path::Path};

use driver_project::{
    Facts, Folder, RELEASE, Secret, WEB, dockerfile,
    env_files::is_database_file,
    installers::Installers,
    meaning::{has_word, is_one_of},
    outcome::{ImportError, Result},
    secrets::Secrets,
    shell,
};
use driver_sections::Build;
use reconciler_core::release::Source;

use super::templates;
use crate::{
    Imported, command, document,
    document::{Table, Value},
    names,
    site::{ProviderNeeds, Site, Target},
};

const TEMPLATE: &str = "app";
/// The volume for database files that a variable can move.
const SQLITE: &str = "sqlite";
const GUNICORN_OPTIONS: &str = "GUNICORN_CMD_ARGS";

pub(super) enum Code {
    Source(Installers),
    Image {
        build: Build,
        workdir: String,
        /// The `boot.entrypoint` of a group with a command of its own.
        entrypoint: Option<Value>,
    },
}

pub(super) struct Application<'a> {
    pub(super) code: Code,
    pub(super) folder: &'a Folder<'a>,
    pub(super) site: &'a Site,
    pub(super) target: Target<'a>,
}

/// The path of each volume, by its name. Without one, nodes find it by a variable.
type Volumes = BTreeMap<String, Option<String>>;

impl Application<'_> {
    pub(super) fn write(&self, secrets: &mut Secrets<'_>, facts: &mut Facts) -> Result<Imported> {
        let site = self.site;
        let (packages, contexts, has_own_command) = match &self.code {
            Code::Source(found) => (found.packages.clone(), Vec::new(), !found.served.is_empty()),
            Code::Image { build, .. } => ([].into(), vec![build.clone()], true),
        };
        if has_own_command && facts.command(WEB).is_none() {
            facts.commands.insert(0, (WEB.to_owned(), String::new()));
        }
        if site.has_domains() && facts.command(WEB).is_none() {
            return Err(ImportError::hinted(
                "Procfile has no `web` process to serve the domain",
                "name that process `web`, or leave out --domain",
            ));
        }
        // The variables of a database are written with its group.
        for engine in facts.databases.clone() {
            for name in templates::client_variables(engine, facts).keys() {
                facts.env.remove(name);
                facts.secrets.remove(name);
                facts.sqlite.remove(name);
            }
        }
        let mut env = BTreeMap::new();
        let volumes = self.volumes(facts, &mut env);
        if volumes.is_empty()
            && facts.databases.is_empty()
            && facts.provided.is_empty()
            && (self.is_image() || !has_own_command)
        {
            facts.took(
                WEB,
                "no data is known; if it has any, add `boot.volumes`, or a database with --with",
            );
        }
        let dotenv = if self.folder.first(".env").is_some() {
            Value::text(".env")
        } else {
            Value::optional_file(".env")
        };
        let env_files = Value::List(vec![dotenv, Value::optional_file(secrets.file)]);
        let mut root = self.target.root(&names::valid(&names::of_directory(self.folder.dir)));
        root.set("env_file", env_files.clone());
        let mut tables = vec![root];
        tables.extend(site.tables(&ProviderNeeds {
            packages,
            service_names: self.is_image() && !site.has_several_hosts(),
        }));
        // Sharing also lets a new node start before the old one stops.
        let is_shared = facts.commands.len() > 1 || self.is_rails() || seems_to_use_server(facts);
        for name in volumes.keys() {
            let mut volume = Table::new("volume", name);
            volume.set("host", site.first_host());
            volume.set("access", is_shared.then(|| Value::text("shared")));
            tables.push(volume);
        }
        let mut template = Table::new("template", TEMPLATE);
        site.place(&mut template);
        self.write_code(&mut template, facts);
        let mounts = volumes.iter().map(|(name, path)| {
            path.as_ref().map_or(name.clone(), |path| format!("{name}:{path}"))
        });
        template.set_list("boot.volumes", mounts.map(Value::Text).collect());
        template.set("boot.stop_signal", facts.stop_signal.clone().map(Value::Text));
        template.set("boot.env_file", env_files);
        self.write_variables(&mut template, env, secrets, facts);
        tables.push(template);
        let commands = facts.commands.clone();
        let groups =
            names::assign(&commands.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>(), &[]);
        for (name, line) in &commands {
            tables.extend(self.group(&groups[name.as_str()], line, &volumes, facts));
        }
        Ok(Imported { text: document::render(tables), contexts, ..Imported::default() })
    }

    const fn is_image(&self) -> bool {
        matches!(self.code, Code::Image { .. })
    }

    fn is_rails(&self) -> bool {
        self.folder.has("config/application.rb")
    }

    /// Also adds to `env` the variables that lead into a volume.
    fn volumes(&self, facts: &mut Facts, env: &mut BTreeMap<String, Value>) -> Volumes {
        let mut volumes = Volumes::new();
        for (name, (value, file)) in facts.sqlite.clone() {
            let has_volume = facts.data.iter().any(|path| {
                Path::new(file.trim_start_matches("./"))
                    .parent()
                    .is_some_and(|dir| dir.starts_with(path))
            });
            let is_usable = self.is_image() || !file.starts_with('/');
            if is_usable && (has_volume || self.folder.is_tracked(&file)) {
                facts.add_data(&name, &file);
                facts.env.entry(name).or_insert(value);
            } else {
                let moved =
                    format!("{{volume:{SQLITE}}}/{}", file.rsplit('/').next().unwrap_or_default());
                facts.data.retain(|path| *path != file.trim_start_matches("./"));
                facts.took(&name, format!("its SQLite file is in the volume {SQLITE}"));
                env.insert(
                    name,
                    Value::Text(
                        command::escaped(&value)
                            .replace("%kernel.project_dir%/", "")
                            .replace(&file, &moved),
                    ),
                );
                volumes.insert(SQLITE.to_owned(), None);
            }
        }
        let mut paths = Vec::new();
        for path in &facts.data.clone() {
            // Only running the program would show whether it still uses its file.
            let may_be_unused = seems_to_use_server(facts) && is_database_file(path);
            match self.mount_point(path) {
                Some(place) if may_be_unused => {
                    facts.took(path, "it has a volume in case the project ignores DATABASE_URL; without volumes, nodes can run on several servers");
                    paths.push(place);
                }
                None if may_be_unused => facts.warn(path, "no volume can be put there; unless the project uses DATABASE_URL instead, each deploy starts without this data"),
                Some(place) => paths.push(place),
                None => facts.warn(path, "no volume can be put there, so each deploy would start without this data; move it to a folder of its own, and add that to `boot.volumes`"),
            }
        }
        paths.sort();
        paths.dedup_by(|inner, outer| Path::new(inner).starts_with(outer));
        for path in paths {
            let short = names::valid(path.rsplit('/').next().unwrap_or_default());
            volumes.insert(
                if volumes.contains_key(&short) {
                    names::valid(&format!("at-{path}"))
                } else {
                    short
                },
                Some(path),
            );
        }
        volumes
    }

    fn mount_point(&self, path: &str) -> Option<String> {
        let Code::Image { workdir, .. } = &self.code else {
            return (!path.starts_with('/')).then(|| path.to_owned());
        };
        let folder = if is_database_file(path) { path.rsplit_once('/')?.0 } else { path };
        // A volume would hide the next release's code.
        let has_code = folder != path
            && self.folder.code().iter().any(|(file, _)| Path::new(file).starts_with(folder));
        let place = Path::new(workdir).join(folder);
        (place.is_absolute() && !has_code).then(|| place.display().to_string())
    }

    fn write_code(&self, template: &mut Table, facts: &Facts) {
        let found = match &self.code {
            Code::Source(found) => found,
            Code::Image { build, .. } => return write_build(template, build),
        };
        template.set("boot.source", Value::text("."));
        if !found.commands.is_empty() {
            template.set("boot.install.command", script(&found.commands));
            template.set("boot.install.inputs", Value::texts(found.inputs()));
            template.set("boot.install.creates", Value::texts(found.creates.iter().copied()));
        }
        if !found.setup.is_empty() {
            // A build may load settings that insist on a database, though it runs before there is one.
            let urls = facts
                .databases
                .iter()
                .flat_map(|engine| templates::unreachable_variables(*engine, facts));
            let files = facts.sqlite.iter().map(|(name, (value, _))| (name.clone(), value.clone()));
            let exports = urls
                .chain(files)
                .map(|(name, value)| format!("export {name}={}", shell_words::quote(&value)));
            template
                .set("boot.setup", script(&exports.chain(found.setup.clone()).collect::<Vec<_>>()));
        }
        if !found.commands.is_empty() || !found.setup.is_empty() {
            template.set("boot.setup_env", Value::text(Source::ALL_VARIABLES));
        }
    }

    fn write_variables(
        &self,
        template: &mut Table,
        mut env: BTreeMap<String, Value>,
        secrets: &mut Secrets<'_>,
        facts: &Facts,
    ) {
        if self.is_image() {
            env.extend(facts.port.map(|port| ("PORT".to_owned(), Value::Number(port.into()))));
        } else {
            env.extend(command::foreman_env());
        }
        if self.is_rails() {
            // Nodes share a release's folder, and a container that starts again has the same process id.
            env.insert(
                "PIDFILE".to_owned(),
                Value::text(if self.is_image() { "/dev/shm/server.pid" } else { "{attempt}.pid" }),
            );
        }
        for (name, value) in &facts.env {
            let is_own = secrets.known.get(name).is_some_and(|own| {
                driver_project::meaning::for_production(name, own, &facts.domains).is_none()
            });
            if !is_own && !facts.secrets.contains_key(name) {
                env.entry(name.clone()).or_insert_with(|| Value::Text(command::escaped(value)));
            }
        }
        let mut references = Vec::new();
        for (name, kind) in facts.secrets.iter().filter(|(name, _)| !env.contains_key(*name)) {
            secrets.want(name, kind, facts);
            match kind {
                Secret::File(path) => {
                    references.push((name.clone(), Value::Text(format!("file:{path}"))));
                }
                Secret::Optional => {}
                // The user's own values come with the env file.
                Secret::Required | Secret::Random if secrets.is_in_dotenv(name) => {}
                Secret::Required | Secret::Random => {
                    references.push((name.clone(), Value::Text(format!("env:{name}"))));
                }
            }
        }
        template.set_each("boot.env", env.into_iter().collect());
        template.set_each("boot.secret_env", references);
    }

    fn group(&self, name: &str, line: &str, volumes: &Volumes, facts: &mut Facts) -> Vec<Table> {
        let mut group = Table::new("group", name);
        group.set("extends", Value::text(TEMPLATE));
        if name == RELEASE {
            group.set("kind", Value::text("job"));
        } else if facts.command(RELEASE).is_some() {
            group.set("after", Value::fields([(RELEASE, Some(Value::text("completed")))]));
        }
        let port = if self.is_image() {
            facts.port
        } else {
            facts.port.or(shell::own_port(line).map(|(port, _)| port))
        };
        if name == WEB && volumes.is_empty() && (self.is_image() || port.is_none()) {
            self.site.spread(&mut group);
        }
        self.write_command(&mut group, name, line, facts);
        if name != WEB {
            group.set("policy.restart.attempts", (name == RELEASE).then_some(Value::Number(1)));
            return vec![group];
        }
        let fixed = port.map(|port| Value::fields([("http", Some(Value::Number(port.into())))]));
        group.set("boot.ports", fixed.unwrap_or_else(|| Value::texts(["http"])));
        self.site.guard(&mut group);
        if self.is_image() {
            return vec![group, self.site.service(WEB, Some("127.0.0.1:8080"))];
        }
        if let Some(port) = port {
            facts.warn(WEB, format!("it listens on port {port}, so each update has a short gap; let it listen on 127.0.0.1 and $PORT instead"));
            if !self.site.has_domains() {
                return vec![group];
            }
        } else if !line.is_empty() && !has_word(line, "PORT") && !facts.variables.contains("PORT") {
            facts.took(WEB, "it must listen on the port in $PORT; --port names a fixed one");
        }
        vec![group, self.site.service(WEB, Some("127.0.0.1:${PORT:-5000}"))]
    }

    /// Given only `PORT`, Gunicorn listens on every interface, where visitors could bypass TLS.
    fn is_gunicorn_without_address(&self, line: &str, facts: &Facts) -> bool {
        let scripts = dockerfile::with_scripts(self.folder, line);
        has_word(&scripts, "gunicorn")
            && !scripts.split([' ', '=']).any(|word| is_one_of(word, "-b --bind"))
            && !facts.variables.contains(GUNICORN_OPTIONS)
    }

    fn write_command(&self, group: &mut Table, name: &str, line: &str, facts: &Facts) {
        let mut passed = command::passed_variables(line);
        passed
            .retain(|(name, _)| !facts.env.contains_key(name) && !facts.secrets.contains_key(name));
        match &self.code {
            Code::Image { .. } if line.is_empty() => {}
            Code::Image { entrypoint, .. } => {
                group.set("boot.entrypoint", entrypoint.clone());
                group.set("boot.command", command::written(line));
            }
            Code::Source(found) if line.is_empty() => {
                let arguments = command::escaped(&shell_words::join(&found.served));
                group.set(
                    "boot.command",
                    Value::Text(format!("{{levelhead}} serve-files {arguments} --port {{port}}")),
                );
            }
            Code::Source(_) => {
                let argument = if name == WEB && shell::own_port(line).is_none() {
                    command::port_argument(line)
                } else {
                    None
                };
                group.set(
                    "boot.command",
                    command::wrapped(
                        line,
                        with_own_pid_file(&command::escaped(line)) + argument.unwrap_or_default(),
                    ),
                );
                if name == WEB && self.is_gunicorn_without_address(line, facts) {
                    passed.push((
                        GUNICORN_OPTIONS.to_owned(),
                        Value::text("--bind=127.0.0.1:{port}"),
                    ));
                }
                // A worker's pool finishes its tasks only if the parent alone gets the signal.
                if name != WEB && name != RELEASE && !command::is_wrapped(line) {
                    group.set("boot.stop_target", Value::text("main"));
                }
            }
        }
        group.set_each("boot.env", passed);
    }
}

/// True if the site has an SQL server, and the project mentions the variable with its address.
fn seems_to_use_server(facts: &Facts) -> bool {
    facts.variables.contains("DATABASE_URL")
        && facts.databases.iter().any(|engine| *engine != driver_project::Engine::Redis)
}

/// An old node and its successor may share a folder, and so would share a pid file.
fn with_own_pid_file(line: &str) -> String {
    let words = line.split(' ').map(|word| match word.rsplit_once('.') {
        Some((stem, ending)) if is_one_of(ending, "pid") => format!("{stem}-{{attempt}}.{ending}"),
        Some(_) | None => word.to_owned(),
    });
    words.collect::<Vec<_>>().join(" ")
}

fn write_build(template: &mut Table, build: &Build) {
    let command = match build.command.as_slice() {
        [] => None,
        [line] => Some(Value::text(line)),
        words => Some(Value::texts(words)),
    };
    let keys = [
        ("dockerfile", build.dockerfile.clone().map(Value::Text)),
        ("target", build.target.clone().map(Value::Text)),
        ("command", command),
    ];
    if keys.iter().all(|(_, value)| value.is_none()) && build.args.is_empty() {
        return template.set("shape.build", Value::text(&build.context));
    }
    template
        .set("shape.build.context", (build.context != ".").then(|| Value::text(&build.context)));
    for (key, value) in keys {
        template.set(&format!("shape.build.{key}"), value);
    }
    template.set_each(
        "shape.build.args",
        build.args.iter().map(|(name, value)| (name.clone(), Value::text(value))).collect(),
    );
}

fn script(lines: &[String]) -> Value {
    match lines {
        [line] => command::written(line),
        _ => Value::texts(["sh", "-ec", &command::escaped(&(lines.join("\n") + "\n"))]),
    }
}
