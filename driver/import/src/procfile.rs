//! Converts a Procfile. Each process becomes a group that runs as it would under foreman.

use std::{collections::BTreeSet, path::Path};

use driver_config::parse::source::Source;
use driver_project::{
    Folder, RELEASE, WEB,
    meaning::{base_name, is_one_of, leading_port},
    outcome::{ImportError, Note, Result},
    shell::own_port,
};
use reconciler_core::tree::CollectTree as _;

use crate::{
    Imported, command,
    compose::backing::Backing,
    document::{self, Table, Value},
    names,
    site::Target,
    watch,
};

const PROCESSES_MAX: usize = 1_000;
/// The tries of `release` beside a container, whose database may not accept connections yet.
const RELEASE_ATTEMPTS: i64 = 6;

/// The purpose of a conversion.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Use {
    /// For `import`.
    Plain,
    /// For a working copy. The processes also get `.env.local` and the shell's variables.
    Development,
}

pub(super) struct Process<'a> {
    line: usize,
    pub(super) name: &'a str,
    pub(super) command: &'a str,
}

/// The conversion of one file.
pub(super) struct Procfile<'a> {
    source: &'a Source,
    folder: Folder,
    purpose: Use,
    pub(super) processes: Vec<Process<'a>>,
    has_containers: bool,
    /// The groups that start before all others and stop after them.
    databases: BTreeSet<String>,
}

impl<'a> Procfile<'a> {
    pub(super) fn read(source: &'a Source, purpose: Use) -> Result<Self> {
        let folder = Folder::open(source.path.parent().unwrap_or(Path::new("")), &[]);
        let processes = parse(source)?;
        let databases = BTreeSet::new();
        Ok(Self { source, folder, purpose, processes, has_containers: false, databases })
    }

    /// A whole file.
    pub(super) fn convert(self, target: Target<'_>) -> Imported {
        let root = target.root(&names::valid(&names::of_directory(&self.folder.dir)));
        let text = document::render([root.with("env_file", self.env_files())]);
        self.add_to(Imported { text, ..Imported::default() }, &[])
    }

    /// Adds the tables of the processes to a file that has `services` already.
    pub(super) fn add_to(mut self, mut imported: Imported, services: &[Backing]) -> Imported {
        let mut notes = Vec::new();
        let path = &self.source.path;
        for process in self.processes.extract_if(.., |process| is_replaced(process, services)) {
            let message = "not run, because the Compose file has it";
            notes.push(Note::at(path, process.line, process.name, message));
        }
        let written: Vec<_> = self.processes.iter().map(|it| it.name.to_owned()).collect();
        let groups = names::assign(&written, &[]);
        let own = self.others().filter(|it| is_database(it.command)).map(|it| &groups[it.name]);
        let stores = services.iter().filter(|it| it.is_store).map(|service| &service.group);
        self.databases = own.chain(stores).cloned().collect_tree();
        self.has_containers = !services.is_empty();

        // AirPlay has port 5000 on a Mac.
        let port = if std::env::consts::OS == "macos" { 5001 } else { 5000 };
        let listen = format!("127.0.0.1:${{PORT:-{port}}}");
        let mut tables = Vec::new();
        if self.purpose == Use::Development {
            let provider = Table::new("provider", "process").with("kind", "process");
            tables.push(provider.with("inherit_env", true));
        }
        for Process { line, name, command } in &self.processes {
            let mut note = |message: &str| notes.push(Note::at(path, *line, name, message));
            let group = groups[*name].as_str();
            if group != *name {
                note(&format!("renamed to `{group}`"));
            }
            tables.push(self.group(group, command));
            match (group, own_port(command)) {
                (WEB, Some((port, _))) => note(&format!(
                    "gets no service, because it listens on port {port}; the variable PORT overrides that port"
                )),
                (WEB, None) => tables.push(Table::new("service", WEB).with("listen", &listen)),
                (_, Some((port, _))) if is_database(command) => note(&format!(
                    "in a second checkout, set PORT_{port}, and also change that port in .env and in your code"
                )),
                _ => {}
            }
        }

        if self.purpose == Use::Plain {
            notes.push(Note::general(path, "nodes get `.env`, but of your shell's variables only PATH, HOME, LANG, TZ, TMPDIR and those in their command; pass another with `boot.env.NAME = \"${NAME}\"`"));
        }
        if let Some(script) = self.folder.first(".venv/bin/activate venv/bin/activate") {
            notes.push(Note::general(path, format!("programs come from your PATH; for those of your virtual environment, first run `. {script}`")));
        }
        imported.text = format!("{}\n{}", imported.text, document::render(tables));
        imported.notes.extend(notes);
        imported
    }

    /// The processes besides `web` and `release`.
    fn others(&self) -> impl Iterator<Item = &Process<'a>> {
        self.processes.iter().filter(|process| ![WEB, RELEASE].contains(&process.name))
    }

    fn env_files(&self) -> Value {
        // `dev` must not convert the project differently once the file appears.
        let is_there = self.purpose == Use::Plain && self.folder.first(".env").is_some();
        let main = if is_there { ".env".into() } else { Value::optional_file(".env") };
        let local = self.folder.first(".env.local").filter(|_| self.purpose == Use::Development);
        Value::list([main].into_iter().chain(local.map(Value::optional_file)))
    }

    fn group(&self, name: &str, line: &str) -> Table {
        let is_database = self.databases.contains(name);
        let port = own_port(line).map(|(port, _)| port);
        let mut table = Table::new("group", name).with("kind", (name == RELEASE).then_some("job"));
        if !is_database {
            let after = Value::table(self.databases.iter().map(|group| (group, "ready")));
            let has_release = name != RELEASE && self.processes.iter().any(|it| it.name == RELEASE);
            table.set("after", after.and(RELEASE, has_release.then_some("completed")));
        }

        table.set("boot.command", command::wrapped(line, &self.command(name, line)));
        table.set("boot.stop_target", command::stop_target(name, line));
        if name == WEB {
            let fixed = port.map(|port| Value::with("http", format!("${{PORT:-{port}}}")));
            table.set("boot.ports", fixed.unwrap_or(Value::list(["http"])));
        }
        table.set("boot.env_file", self.env_files());
        table.set_env(command::foreman_env());
        // For a working copy, the processes get the whole environment of the shell.
        if self.purpose == Use::Plain {
            table.set_env(command::passed_variables(line));
        }

        if name == RELEASE {
            let attempts = if self.has_containers { RELEASE_ATTEMPTS } else { 1 };
            return table.with("policy.restart.attempts", attempts);
        } else if name == WEB {
            table.set("policy.probes.readiness", Value::tcp_probe("http"));
        } else if let Some(port) = port.filter(|_| is_database) {
            table.set("boot.ports", Value::with("tcp", names::port_variable(port)));
            table.set("policy.probes.readiness", Value::tcp_probe("tcp"));
        }
        // After SIGTERM, PostgreSQL waits until its last client has left.
        if self.purpose == Use::Development && program_of(line) == "postgres" {
            table.set("boot.stop_signal", "INT");
        }
        table.with("boot.tty", true).with("watch", watch::of_command(line, &self.folder))
    }

    /// A port in the line can be changed by a variable, so that a second checkout can run beside the first.
    fn command(&self, name: &str, line: &str) -> String {
        let Some((port, at)) = own_port(line) else {
            return self.escaped(line)
                + if name == WEB { command::port_argument(line) } else { "" };
        };
        let port = if name == WEB { "{port}".to_owned() } else { names::port_variable(port) };
        [self.escaped(&line[..at.start]), port, self.escaped(&line[at.end..])].concat()
    }

    /// Escapes a part of a command. An address of another line follows that line's variable, or a
    /// second checkout would use the database of the first.
    fn escaped(&self, text: &str) -> String {
        let hosts = ["localhost:", "127.0.0.1:", "0.0.0.0:", "[::1]:"];
        let ports: Vec<_> = self.others().filter_map(|it| Some(own_port(it.command)?.0)).collect();
        let mut written = String::new();
        for mut part in command::escaped(text).split_inclusive(':') {
            if let Some(port) = leading_port(part).filter(|port| ports.contains(port))
                && hosts.iter().any(|host| written.ends_with(host))
            {
                written += &names::port_variable(port);
                part = part.trim_start_matches(|c: char| c.is_ascii_digit());
            }
            written += part;
        }
        written
    }
}

fn is_database(line: &str) -> bool {
    is_one_of(program_of(line), watch::DATABASES)
}

fn program_of(line: &str) -> &str {
    let mut words = line.rsplit([';', '&']).next().unwrap_or(line).split_whitespace();
    base_name(words.find(|word| !is_one_of(word, "exec env") && !word.contains('=')).unwrap_or(""))
}

/// True if one of `services` does what the line of `process` does.
fn is_replaced(Process { name, command, .. }: &Process<'_>, services: &[Backing]) -> bool {
    // tidy: reads a line of a Procfile
    let is_compose = command.starts_with("docker compose") || command.starts_with("docker-compose");
    services.iter().any(|Backing { group, image, .. }| {
        let has_program = !image.is_empty() && program_of(command).starts_with(image);
        (is_compose && command.contains(" up"))
            || group == name
            || (is_database(command) && has_program)
    })
}

pub(super) fn parse(source: &Source) -> Result<Vec<Process<'_>>> {
    let mut processes: Vec<Process<'_>> = Vec::new();
    // A line may end with LF, CRLF or CR.
    let lines =
        source.text.trim_start_matches('\u{feff}').lines().flat_map(|line| line.split('\r'));
    for (line, text) in (1..).zip(lines.map(str::trim)) {
        if text.is_empty() || text.starts_with('#') || text.starts_with("//") {
            continue;
        }
        let error = |message: &str| Err(ImportError::at(&source.path, line, message));
        let (name, command) = text.split_once(':').unwrap_or_default();
        let name = name.trim_end();
        let command = command.trim_start();
        let is_name = name.chars().all(|c| c.is_alphanumeric() || "_-.".contains(c));
        if name.is_empty() || !is_name || command.is_empty() || command.contains('\0') {
            return error("a line of a Procfile must be `NAME: COMMAND`");
        }
        if let Some(first) = processes.iter().find(|first| first.name == name) {
            return error(&format!("the process `{name}` is already on line {}", first.line));
        }
        if processes.len() == PROCESSES_MAX {
            return error(&format!("there are more than {PROCESSES_MAX} processes"));
        }
        processes.push(Process { line, name, command });
    }
    if processes.is_empty() {
        return Err(ImportError::general(format!("{} has no processes", source.path.display())));
    }
    Ok(processes)
}
