//! Converts a Procfile. Each process becomes a group that runs as it would under foreman.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use driver_config::parse::source::Source;
use driver_project::{
    RELEASE, WEB,
    outcome::{ImportError, Note, Result},
    shell::own_port,
};

use super::{
    command::{escaped, foreman_env, is_wrapped, passed_variables, port_argument, wrapped},
    compose::backing::Backing,
    document,
    document::{Table, Value},
    names,
    site::Target,
    watch,
};
use crate::Imported;

const PROCESSES_MAX: usize = 1_000;
const LOCAL_ENV_FILE: &str = ".env.local";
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

/// The facts about all lines that the group of each depends on.
#[derive(Default)]
struct Siblings {
    has_release: bool,
    /// The groups that start before all others and stop after them.
    databases: BTreeSet<String>,
    /// The ports that a variable can change.
    ports: BTreeSet<u16>,
    has_containers: bool,
    /// True if the processes get the whole environment of the shell.
    inherits_env: bool,
}

impl Siblings {
    fn of(processes: &[Process<'_>], groups: &BTreeMap<&str, String>) -> Self {
        let mut siblings = Self { has_release: groups.contains_key(RELEASE), ..Self::default() };
        for process in processes.iter().filter(|process| ![WEB, RELEASE].contains(&process.name)) {
            siblings.ports.extend(own_port(process.command).map(|(port, _)| port));
            if is_database(process.command) {
                siblings.databases.extend(groups.get(process.name).cloned());
            }
        }
        siblings
    }

    /// The value of `after` for the group `name`.
    fn awaited_by(&self, name: &str) -> Option<Value> {
        let mut after: Vec<_> =
            self.databases.iter().map(|group| (group.clone(), Value::text("ready"))).collect();
        if self.has_release && name != RELEASE {
            after.push((RELEASE.to_owned(), Value::text("completed")));
        }
        (!after.is_empty() && !self.databases.contains(name)).then_some(Value::Table(after))
    }

    /// Escapes a part of a command. An address of another line follows that line's variable, or a
    /// second checkout would use the database of the first.
    fn escaped(&self, text: &str) -> String {
        let mut written = String::new();
        let mut copied = 0;
        for (colon, _) in text.match_indices(':') {
            let digits =
                text[colon + 1..].split(|c: char| !c.is_ascii_digit()).next().unwrap_or_default();
            let is_local = ["localhost", "127.0.0.1", "0.0.0.0", "[::1]"]
                .iter()
                .any(|host| text[..colon].ends_with(host));
            if is_local
                && let Some(port) = digits.parse().ok().filter(|port| self.ports.contains(port))
            {
                written += &escaped(&text[copied..=colon]);
                written += &names::port_variable(port);
                copied = colon + 1 + digits.len();
            }
        }
        written + &escaped(&text[copied..])
    }
}

fn is_database(line: &str) -> bool {
    watch::DATABASES.split(' ').any(|known| known == program_of(line))
}

fn program_of(line: &str) -> &str {
    let last_command = line.rsplit([';', '&']).next().unwrap_or(line);
    let program = last_command
        .split_whitespace()
        .find(|word| !["exec", "env"].contains(word) && !word.contains('='));
    program.unwrap_or_default().rsplit('/').next().unwrap_or_default()
}

/// True if one of `services` does what the line of `process` does.
fn is_replaced(process: &Process<'_>, services: &[Backing]) -> bool {
    // tidy: reads a line of a Procfile
    let program = program_of(process.command);
    let starts_compose = ["docker compose", "docker-compose"]
        .iter()
        .any(|name| process.command.starts_with(name) && process.command.contains(" up"));
    services.iter().any(|service| {
        let has_program = !service.image.is_empty() && program.starts_with(&service.image);
        starts_compose
            || service.group == process.name
            || (is_database(process.command) && has_program)
    })
}

fn env_files(directory: &Path, purpose: Use) -> Value {
    // `dev` must not convert the project differently once the file appears.
    let is_there = purpose == Use::Plain && directory.join(".env").is_file();
    let mut files = vec![if is_there { Value::text(".env") } else { Value::optional_file(".env") }];
    if purpose == Use::Development && directory.join(LOCAL_ENV_FILE).is_file() {
        files.push(Value::optional_file(LOCAL_ENV_FILE));
    }
    Value::List(files)
}

/// `AirPlay` has port 5000 on a Mac.
fn listen() -> Value {
    let port = if std::env::consts::OS == "macos" { 5001 } else { 5000 };
    Value::text(format!("127.0.0.1:${{PORT:-{port}}}"))
}

pub(super) fn convert(
    source: &Source,
    directory: &Path,
    target: Target<'_>,
    purpose: Use,
) -> Result<Imported> {
    let run = names::valid(&names::of_directory(directory));
    let mut root = target.root(&run);
    root.set("env_file", env_files(directory, purpose));
    let groups = groups_beside(source, directory, purpose, &[])?;
    Ok(Imported { text: format!("{}\n{}", document::render([root]), groups.text), ..groups })
}

/// The tables of the processes, for a file that has `services` already.
pub(super) fn groups_beside(
    source: &Source,
    directory: &Path,
    purpose: Use,
    services: &[Backing],
) -> Result<Imported> {
    let mut tables = Vec::new();
    let mut notes = Vec::new();
    let (replaced, processes): (Vec<_>, Vec<_>) =
        parse(source)?.into_iter().partition(|process| is_replaced(process, services));
    for Process { line, name, .. } in replaced {
        notes.push(Note::at(&source.path, line, name, "not run, because the Compose file has it"));
    }
    let written: Vec<_> = processes.iter().map(|process| process.name).collect();
    let groups = names::assign(&written, &[]);
    let env_file = env_files(directory, purpose);
    let mut siblings = Siblings::of(&processes, &groups);
    let stores = services.iter().filter(|service| service.is_store);
    siblings.databases.extend(stores.map(|service| service.group.clone()));
    siblings.has_containers = !services.is_empty();
    siblings.inherits_env = purpose == Use::Development;
    if purpose == Use::Development {
        let mut provider = Table::new("provider", "process");
        provider.set("kind", Value::text("process"));
        provider.set("inherit_env", Value::Flag(true));
        tables.push(provider);
    }
    for process in &processes {
        let mut note =
            |message: &str| notes.push(Note::at(&source.path, process.line, process.name, message));
        let name = groups.get(process.name).map_or(process.name, String::as_str);
        if name != process.name {
            note(&format!("renamed to `{name}`"));
        }
        let named_port = own_port(process.command).map(|(port, _)| port);
        let own_port = if name == WEB { named_port } else { None };
        let mut table = group(process, name, own_port, &siblings, &env_file);
        if siblings.databases.contains(name)
            && let Some(port) = named_port
        {
            table.set(
                "boot.ports",
                Value::fields([("tcp", Some(Value::text(names::port_variable(port))))]),
            );
            table.set("policy.probes.readiness", Value::tcp_probe("tcp"));
            note(&format!(
                "in a second checkout, set PORT_{port}, and also change that port in .env and in your code"
            ));
        }
        // After SIGTERM, PostgreSQL waits until its last client has left.
        if purpose == Use::Development && program_of(process.command) == "postgres" {
            table.set("boot.stop_signal", Value::text("INT"));
        }
        if name != RELEASE {
            table.set("boot.tty", Value::Flag(true));
            table.set_list("watch", watch::of_command(process.command, directory));
        }
        tables.push(table);
        if name == RELEASE {
            note("runs once, and again when its group changes or on `levelhead run release`");
        } else if let Some(port) = own_port {
            note(&format!(
                "gets no service, because it listens on port {port}; the variable PORT overrides that port"
            ));
        } else if name == WEB {
            let mut service = Table::new("service", WEB);
            service.set("listen", listen());
            tables.push(service);
        }
    }
    notes.extend(environment_notes(source, directory, purpose));
    Ok(Imported { text: document::render(tables), notes, ..Imported::default() })
}

fn environment_notes(source: &Source, directory: &Path, purpose: Use) -> Vec<Note> {
    let mut notes = Vec::new();
    let inherited = "nodes get `.env`, but of your shell's variables only PATH, HOME, LANG, TZ, TMPDIR and those \
                     in their command; pass another with `boot.env.NAME = \"${NAME}\"`";
    if purpose == Use::Plain {
        notes.push(Note::general(&source.path, inherited));
    }
    let has_venv = |name: &&str| directory.join(name).join("bin/activate").is_file();
    if let Some(venv) = [".venv", "venv"].into_iter().find(has_venv) {
        let message = format!(
            "programs come from your PATH; for those of {venv}, first run `. {venv}/bin/activate`"
        );
        notes.push(Note::general(&source.path, message));
    }
    notes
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
        let (name, command) = (name.trim_end(), command.trim_start());
        let is_name =
            !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || "_-.".contains(c));
        if !is_name || command.is_empty() || command.contains('\0') {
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

fn group(
    process: &Process<'_>,
    name: &str,
    own_port: Option<u16>,
    siblings: &Siblings,
    env_file: &Value,
) -> Table {
    let mut table = Table::new("group", name);
    if name == RELEASE {
        table.set("kind", Value::text("job"));
    }
    table.set("after", siblings.awaited_by(name));
    table.set("boot.command", command_with_port(process.command, name, siblings));
    // A worker's pool finishes its tasks only if the parent alone gets the signal.
    if name != WEB && name != RELEASE && !is_wrapped(process.command) {
        table.set("boot.stop_target", Value::text("main"));
    }
    if name == WEB {
        let fixed = own_port.map(|port| {
            let port = Value::text(format!("${{PORT:-{port}}}"));
            Value::fields([("http", Some(port))])
        });
        table.set("boot.ports", fixed.unwrap_or_else(|| Value::List(vec![Value::text("http")])));
    }
    table.set("boot.env_file", env_file.clone());
    let mut env = foreman_env();
    if !siblings.inherits_env {
        env.extend(passed_variables(process.command));
    }
    table.set_each("boot.env", env);
    if name == WEB {
        table.set("policy.probes.readiness", Value::tcp_probe("http"));
    } else if name == RELEASE {
        let attempts = if siblings.has_containers { RELEASE_ATTEMPTS } else { 1 };
        table.set("policy.restart.attempts", Value::Number(attempts));
    }
    table
}

/// A port in the line can be changed by a variable, so that a second checkout can run beside the first.
fn command_with_port(line: &str, name: &str, siblings: &Siblings) -> Value {
    let escaped = |text: &str| siblings.escaped(text);
    let written = match own_port(line) {
        Some((port, at)) => {
            let port = if name == WEB { "{port}".to_owned() } else { names::port_variable(port) };
            [escaped(&line[..at.start]), port, escaped(&line[at.end..])].concat()
        }
        None if name == WEB => escaped(line) + port_argument(line).unwrap_or_default(),
        None => escaped(line),
    };
    wrapped(line, written)
}
