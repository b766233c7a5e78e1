//! Writes the groups of one application, which runs from its source or from one image.

use std::{collections::BTreeMap, path::Path};

use driver_project::{
    Basis::Guessed,
    Facts, Folder, RELEASE, Secret, WEB, check,
    dockerfile::{Dockerfile, with_scripts},
    env_files::is_database_file,
    languages::{EVERYTHING, Installers},
    meaning::{self, base_name, has_word, is_one_of},
    outcome::{ImportError, Result},
    shell,
};
use driver_sections::Build;
use reconciler_core::release::Source;

use super::templates;
use crate::{
    Imported, command,
    document::{self, Table, Value},
    names,
    site::{Site, Target},
};

const TEMPLATE: &str = "app";

pub(super) enum Code {
    Source(Installers),
    Image {
        file: Dockerfile,
        /// True if its entrypoint is the program, and would not run another command.
        is_program: bool,
    },
}

pub(super) struct Application<'a> {
    pub(super) code: Code,
    pub(super) folder: &'a Folder,
    /// The folder with the application.
    pub(super) part: &'a Folder,
    pub(super) site: &'a Site,
    pub(super) target: Target<'a>,
}

type Variables = BTreeMap<String, Value>;

impl Application<'_> {
    pub(super) fn write(&self, facts: &mut Facts) -> Result<Imported> {
        let site = self.site;
        let (packages, is_static) = match &self.code {
            Code::Source(found) => (found.packages.clone(), found.served.is_some()),
            Code::Image { .. } => ([].into(), false),
        };
        if (facts.is_image || is_static) && facts.command(WEB).is_none() {
            facts.commands.insert(0, (WEB.to_owned(), String::new()));
        }
        if site.has_domains() && facts.command(WEB).is_none() {
            let message = "Procfile has no `web` process to serve the domain";
            let hint = "name that process `web`, or leave out --domain";
            return Err(ImportError::hinted(message, hint));
        }

        // The variables of a database are written with its group.
        for name in templates::unreachable_variables(facts).keys() {
            facts.env.remove(name);
            facts.secrets.remove(name);
            facts.sqlite.remove(name);
        }
        let mut env = Variables::new();
        let mounts = self.mounts(facts, &mut env);

        let env_files = Value::list([".env", &facts.secrets_file].map(Value::optional_file));
        let root = self.target.root(&names::valid(&names::of_directory(&self.folder.dir)));
        let mut tables = vec![root.with("env_file", env_files.clone())];
        tables.extend(site.tables(&packages, facts.is_image && !site.has_several_hosts()));

        // Sharing also lets a new node start before the old one stops.
        let is_shared = facts.commands.len() > 1 || self.is_rails() || facts.has_server();
        for name in mounts.iter().filter_map(|mount| mount.split(':').next()) {
            let volume = Table::new("volume", name).with("host", site.first_host());
            tables.push(volume.with("access", is_shared.then_some("shared")));
        }

        let mut template = Table::new("template", TEMPLATE);
        site.place(&mut template);
        let mut contexts = Vec::new();
        match &self.code {
            Code::Source(found) => write_source(&mut template, found, self.part, facts),
            Code::Image { file, .. } => contexts.push(write_build(&mut template, file, facts)),
        }
        template.set("boot.volumes", Value::list(&mounts));
        template.set("boot.stop_signal", facts.stop_signal.clone());
        template.set("boot.env_file", env_files);
        self.write_variables(&mut template, env, facts);
        tables.push(template);

        let groups = names::assign(facts.commands.iter().map(|(name, _)| name), &[]);
        for (name, line) in facts.commands.clone() {
            tables.extend(self.group(&groups[&name], &line, !mounts.is_empty(), facts));
        }
        Ok(Imported { text: document::render(tables), contexts, ..Imported::default() })
    }

    fn is_rails(&self) -> bool {
        self.part.has("config/application.rb")
    }

    /// The items of `boot.volumes`. Also adds to `env` the variables that lead into a volume.
    fn mounts(&self, facts: &mut Facts, env: &mut Variables) -> Vec<String> {
        let mut mounts = Vec::new();
        for (name, (value, file)) in facts.sqlite.clone() {
            let path = Path::new(file.trim_start_matches("./"));
            let has_volume = facts.data.iter().any(|data| path != data && path.starts_with(data));
            if (has_volume && (facts.is_image || path.is_relative())) || self.part.is_tracked(&file)
            {
                facts.add_data(Guessed(&name), &file);
                facts.env.entry(name).or_insert(value);
                continue;
            }
            facts.data.retain(|data| path != data);
            facts.guess(&name, check::DATA, "its SQLite file is in the volume sqlite");
            let moved = format!("{{volume:sqlite}}/{}", base_name(&file));
            env.insert(name, Value::Text(command::escaped(&value).replace(&file, &moved)));
            mounts = vec!["sqlite".to_owned()];
        }

        let mut paths = Vec::new();
        for path in facts.data.clone() {
            match self.mount_point(&path) {
                Some(place) => paths.push(place),
                None => facts.warn(&path, "no volume can be put there, so each deploy would start without this data; move it to a folder of its own, and add that to `boot.volumes`"),
            }
        }
        paths.sort();
        paths.dedup_by(|inner, outer| Path::new(inner).starts_with(outer));
        for path in paths {
            let short = names::valid(base_name(&path));
            let is_taken = mounts.iter().any(|mount| mount.split(':').next() == Some(&short));
            let name = if is_taken { names::valid(&format!("at-{path}")) } else { short };
            let is_file = facts.is_image && is_database_file(&path);
            mounts.push(format!("{name}:{path}{}", if is_file { ":file" } else { "" }));
        }
        mounts
    }

    fn mount_point(&self, path: &str) -> Option<String> {
        let Code::Image { file, .. } = &self.code else {
            return (!path.starts_with('/')).then(|| path.to_owned());
        };
        // A database gets its whole folder, unless a volume there would hide the next release's code.
        let folder = Folder::parent(path);
        let is_apart = folder != "."
            && !self.part.below(folder).any(|file| meaning::ends_in(file, "py rb js ts php"));
        let is_top = Path::new(&file.stage().workdir).starts_with(folder);
        let path = if is_database_file(path) && is_apart && !is_top { folder } else { path };
        let place = Path::new(&file.stage().workdir).join(path);
        place.is_absolute().then(|| place.display().to_string())
    }

    fn write_variables(&self, template: &mut Table, mut env: Variables, facts: &mut Facts) {
        if facts.is_image {
            env.extend(facts.port.map(|port| ("PORT".to_owned(), Value::Number(port.into()))));
        } else {
            env.extend(command::foreman_env());
        }
        if self.is_rails() {
            // Nodes share a release's folder, and a container that starts again has the same process id.
            let path = if facts.is_image { "/dev/shm/server.pid" } else { "{attempt}.pid" };
            env.insert("PIDFILE".to_owned(), path.into());
        }
        for (name, value) in &facts.env {
            env.entry(name.clone()).or_insert_with(|| Value::Text(command::escaped(value)));
        }

        facts.secrets.retain(|name, _| !env.contains_key(name));
        template.set_env(env);
        for (name, kind) in &facts.secrets {
            let reference = match kind {
                Secret::Optional => continue,
                Secret::File(path) => format!("file:{path}"),
                Secret::Required | Secret::Random | Secret::New => format!("env:{name}"),
            };
            template.set(&format!("boot.secret_env.{name}"), reference);
        }
    }

    fn group(&self, name: &str, line: &str, has_volumes: bool, facts: &mut Facts) -> Vec<Table> {
        let mut group = Table::new("group", name).with("extends", TEMPLATE);
        if name == RELEASE {
            group.set("kind", "job");
        } else if facts.command(RELEASE).is_some() {
            group.set("after", Value::with(RELEASE, "completed"));
        }
        let port = facts.port.or(shell::own_port(line).map(|(port, _)| port));
        if name == WEB && !has_volumes && (facts.is_image || port.is_none()) {
            self.site.spread(&mut group);
        }
        self.write_command(&mut group, name, line, facts);
        if name != WEB {
            return vec![group.with("policy.restart.attempts", (name == RELEASE).then_some(1))];
        }

        let fixed = port.map(|port| Value::with("http", i64::from(port)));
        group.set("boot.ports", fixed.unwrap_or_else(|| Value::list(["http"])));
        self.site.guard(&mut group);
        if facts.is_image {
            return vec![group, self.site.service(WEB, Some("127.0.0.1:8080"))];
        }
        if let Some(port) = port {
            facts.warn(WEB, format!("it listens on port {port}, so each update has a short gap; let it listen on 127.0.0.1 and $PORT instead"));
            if !self.site.has_domains() {
                return vec![group];
            }
        } else if !line.is_empty() && !has_word(line, "PORT gunicorn") && !self.part.has("Procfile")
        {
            facts.guess(WEB, check::REAL_PORT, "it listens on $PORT");
        }
        vec![group, self.site.service(WEB, Some("127.0.0.1:${PORT:-5000}"))]
    }

    fn write_command(&self, group: &mut Table, name: &str, line: &str, facts: &Facts) {
        match &self.code {
            Code::Image { .. } if line.is_empty() => {}
            Code::Image { is_program, .. } => {
                group.set("boot.entrypoint", is_program.then_some(false));
                group.set("boot.command", command::written(line));
            }
            Code::Source(found) if line.is_empty() => {
                let arguments = command::escaped(found.served.as_deref().unwrap_or_default());
                let line = format!("{{levelhead}} serve-files {arguments} --port {{port}}");
                group.set("boot.command", line);
            }
            Code::Source(_) => self.write_process(group, name, line, facts),
        }
        let is_set = |name| facts.env.contains_key(name) || facts.secrets.contains_key(name);
        let passed = command::passed_variables(line);
        group.set_env(passed.iter().filter(|(name, _)| !is_set(name)).cloned());
    }

    fn write_process(&self, group: &mut Table, name: &str, line: &str, facts: &Facts) {
        // An old node and its successor may share a folder, and so would share a pid file.
        let written = format!("{} ", command::escaped(line)).replace(".pid ", "-{attempt}.pid ");
        let needs_port = name == WEB && shell::own_port(line).is_none();
        let port = if needs_port { command::port_argument(line) } else { "" };
        group.set("boot.command", command::wrapped(line, &format!("{}{port}", written.trim_end())));

        // Given only `PORT`, Gunicorn listens on every interface, where visitors could bypass TLS.
        let scripts = with_scripts(self.part, line);
        let has_address = scripts.split([' ', '=']).any(|word| is_one_of(word, "-b --bind"))
            || facts.variables.contains("GUNICORN_CMD_ARGS");
        if name == WEB && has_word(&scripts, "gunicorn") && !has_address {
            group.set("boot.env.GUNICORN_CMD_ARGS", "--bind=127.0.0.1:{port}");
        }
        group.set("boot.stop_target", command::stop_target(name, line));
    }
}

fn write_source(template: &mut Table, found: &Installers, folder: &Folder, facts: &Facts) {
    template.set("boot.source", &folder.within);
    if !found.commands.is_empty() {
        let has_everything = found.inputs.contains(EVERYTHING);
        let inputs = found.inputs.iter().filter(|input| *input == EVERYTHING || !has_everything);
        template.set("boot.install.command", script(&found.commands.join("\n")));
        template.set("boot.install.inputs", Value::List(inputs.map(Value::from).collect()));
        template.set("boot.install.creates", Value::list(found.creates.iter().copied()));
    }

    if !found.setup.is_empty() {
        // A build may load settings that insist on a database, though it runs before there is one.
        let mut urls = templates::unreachable_variables(facts);
        urls.retain(|_, value| has_word(value, "1"));
        let files = facts.sqlite.iter().map(|(name, (value, _))| (name.clone(), value.clone()));
        let export =
            |(name, value): (_, String)| format!("export {name}={}", shell_words::quote(&value));
        let exports = urls.into_iter().chain(files).map(export);
        let lines: Vec<_> = exports.chain(found.setup.clone()).collect();
        template.set("boot.setup", script(&lines.join("\n")));
    }
    if !found.commands.is_empty() || !found.setup.is_empty() {
        template.set("boot.setup_env", Source::ALL_VARIABLES);
    }
}

fn write_build(template: &mut Table, file: &Dockerfile, facts: &Facts) -> Build {
    let mut args = Variables::new();
    for (name, default) in file.args.iter().filter(|(name, _)| meaning::is_usable(name)) {
        // Such a value is built into the pages.
        let is_setting = has_word(name, "public vite react") || facts.env.contains_key(name);
        if is_setting && !meaning::is_secret(name, "") && !default.contains('}') {
            let own = meaning::for_production(name, default, &facts.domains);
            let default = command::escaped(facts.env.get(name).or(own.as_ref()).unwrap_or(default));
            args.insert(name.clone(), Value::Text(format!("${{{name}:-{default}}}")));
        }
    }
    for (name, value) in &facts.build_args {
        args.insert(name.clone(), Value::Text(command::escaped(value)));
    }

    let build = Value::with("context", &file.context).and("dockerfile", file.name());
    let build = build.and("target", file.target.clone()).and("args", Value::table(args));
    template.set("shape.build", build.or_only_entry());
    Build { context: file.context.clone(), dockerfile: file.name(), ..Build::default() }
}

fn script(lines: &str) -> Value {
    if lines.contains('\n') {
        return Value::list(["sh", "-ec", &command::escaped(&format!("{lines}\n"))]);
    }
    command::written(lines)
}
