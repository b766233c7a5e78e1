//! Converts a Procfile. Each process becomes a group that runs as it would under foreman.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    path::Path,
};

use driver_config::parse::{command_line, source::Source};
use executor_secret::variables::Variables;
use reconciler_core::{desired::is_variable_name, tree::CollectTree as _};

use super::{
    document::{self, Table, Value},
    installers::Installers,
    names,
    outcome::{ImportError, Imported, Note, Result},
    site::{Site, Target},
    template::Template,
    watch,
};

const WEB: &str = "web";
const RELEASE: &str = "release";
const LISTEN: &str = "127.0.0.1:${PORT:-5000}";
/// The name of the template that the groups of a shipped project share.
const TEMPLATE: &str = "app";
const PROCESSES_MAX: usize = 1_000;
/// The variables that a node has without being given them.
const PROVIDED: [&str; 10] =
    ["PATH", "HOME", "LANG", "TZ", "TMPDIR", "USER", "LOGNAME", "PWD", "PORT", "PS"];

struct Process<'a> {
    line: usize,
    name: &'a str,
    command: &'a str,
}

/// The facts about all lines that the group of each depends on.
#[derive(Default)]
struct Siblings {
    has_release: bool,
    /// In a local file, the groups that start before all others and stop after them.
    databases: BTreeSet<String>,
    /// In a local file, the ports that a variable can change.
    ports: BTreeSet<u16>,
}

impl Siblings {
    fn of(processes: &[Process<'_>], groups: &BTreeMap<&str, String>, is_local: bool) -> Self {
        let mut siblings = Self { has_release: groups.contains_key(RELEASE), ..Self::default() };
        if !is_local {
            return siblings;
        }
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
    let last_command = line.rsplit([';', '&']).next().unwrap_or(line);
    let program = last_command
        .split_whitespace()
        .find(|word| !["exec", "env"].contains(word) && !word.contains('='));
    let name = program.unwrap_or_default().rsplit('/').next();
    watch::DATABASES.split(' ').any(|known| Some(known) == name)
}

/// The keys that all groups of a project have if it runs from a snapshot.
fn template(site: &Site, directory: &Path, env_file: &Value) -> Table {
    let mut table = Table::new("template", TEMPLATE);
    site.place(&mut table);
    table.set("boot.source", Value::text("."));
    let found = Installers::of(directory);
    if !found.commands.is_empty() {
        table.set("boot.install.command", command(&found.commands.join(" && ")));
        table.set(
            "boot.install.inputs",
            Value::List(found.inputs.iter().map(Value::text).collect()),
        );
        table.set_list(
            "boot.install.creates",
            found.creates.iter().copied().map(Value::text).collect(),
        );
    }
    let mut needed: BTreeSet<_> =
        found.env.iter().map(|(name, _)| (*name).to_owned()).collect_tree();
    if !found.setup.is_empty() {
        table.set("boot.setup", command(&found.setup.join(" && ")));
        // A build loads the project's settings. `validate` reports an env file that cannot be read.
        let names = Variables::new([]).read(directory, ".env").unwrap_or_default();
        needed.extend(
            names
                .into_iter()
                .filter(|name| is_variable_name(name) && !PROVIDED.contains(&name.as_str())),
        );
    }
    table.set_list("boot.setup_env", needed.iter().map(Value::text).collect());
    table.set("boot.env_file", env_file.clone());
    let mut env = foreman_env();
    env.extend(found.env.iter().map(|(name, value)| ((*name).to_owned(), Value::text(*value))));
    table.set_each("boot.env", env);
    table
}

fn foreman_env() -> Vec<(String, Value)> {
    vec![
        ("PORT".to_owned(), Value::text("{port}")),
        ("PS".to_owned(), Value::text("{group}.{index}")),
    ]
}

pub(super) fn convert(source: &Source, directory: &Path, target: Target<'_>) -> Result<Imported> {
    let site = target.site;
    let processes = parse(source)?;
    if site.is_some_and(Site::has_domains) && processes.iter().all(|it| it.name != WEB) {
        let message = format!("{} has no `web` process to serve the domain", source.path.display());
        return Err(ImportError::hinted(message, "name that process `web`, or leave out --domain"));
    }
    let groups = names::assign(&processes.iter().map(|it| it.name).collect::<Vec<_>>(), &[]);
    let env_file = if directory.join(".env").is_file() {
        Value::text(".env")
    } else {
        Value::optional_file(".env")
    };
    let env_file = Value::List(vec![env_file]);
    let run = names::valid(&names::of_directory(directory));
    let mut root = target.root(&run);
    root.set("env_file", env_file.clone());
    let (mut tables, mut notes) = (vec![root], Vec::new());
    tables.extend(site.into_iter().flat_map(Site::tables));
    tables.extend(site.map(|site| template(site, directory, &env_file)));
    let siblings = Siblings::of(&processes, &groups, site.is_none());
    for process in &processes {
        let mut note =
            |message: &str| notes.push(Note::at(&source.path, process.line, process.name, message));
        let name = groups.get(process.name).map_or(process.name, String::as_str);
        if name != process.name {
            note(&format!("renamed to `{name}`"));
        }
        let named_port = own_port(process.command).map(|(port, _)| port);
        let own_port = if name == WEB { named_port } else { None };
        let mut table = group(process, name, own_port, &siblings, &env_file, site);
        if siblings.databases.contains(name)
            && let Some(port) = named_port
        {
            table.set(
                "boot.ports",
                Value::fields([("tcp", Some(Value::text(names::port_variable(port))))]),
            );
            table.set("policy.probes.readiness", accepts_on("tcp"));
            note(&format!(
                "in a second checkout, set PORT_{port}, and also change that port in .env and in your code"
            ));
        }
        if site.is_none() && name != RELEASE {
            table.set("boot.tty", Value::Flag(true));
            table.set_list("watch", watch::of_command(process.command, directory));
        }
        tables.push(table);
        if name == RELEASE {
            note("runs once, and again when its group changes or on `levelhead run release`");
        } else if let Some((site, port)) = site.filter(|it| it.has_domains()).zip(own_port) {
            tables.push(site.service(WEB, None));
            note(&format!(
                "listens on port {port}; for updates without downtime, use $PORT in the Procfile and convert it again"
            ));
        } else if let Some(port) = own_port {
            let advice = if site.is_none() {
                "the variable PORT overrides that port"
            } else {
                "for updates without downtime, use $PORT in the Procfile and convert it again"
            };
            note(&format!("gets no service, because it listens on port {port}; {advice}"));
        } else if name == WEB {
            let mut service = Table::new("service", WEB);
            service.set("listen", Value::text(LISTEN));
            tables.push(site.map_or(service, |site| site.service(WEB, Some(LISTEN))));
            if !variables(process.command).contains("PORT")
                && port_argument(process.command).is_none()
            {
                note("must listen on the port in $PORT, or it never becomes ready");
            }
        }
    }
    let inherited = "nodes get `.env`, but of your shell's variables only PATH, HOME, LANG, TZ, TMPDIR and those \
                     in their command; pass another with `boot.env.NAME = \"${NAME}\"`";
    notes.push(Note::general(&source.path, inherited));
    let has_venv = |name: &&str| directory.join(name).join("bin/activate").is_file();
    if site.is_none()
        && let Some(venv) = [".venv", "venv"].into_iter().find(has_venv)
    {
        let message = format!(
            "programs come from your PATH; for those of {venv}, first run `. {venv}/bin/activate`"
        );
        notes.push(Note::general(&source.path, message));
    }
    Ok(Imported { text: document::render(tables), notes, ..Imported::default() })
}

fn parse(source: &Source) -> Result<Vec<Process<'_>>> {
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
    site: Option<&Site>,
) -> Table {
    let mut table = Table::new("group", name);
    table.set("extends", site.map(|_| Value::text(TEMPLATE)));
    if name == RELEASE {
        table.set("kind", Value::text("job"));
    }
    table.set("after", siblings.awaited_by(name));
    if let Some(site) = site
        && name == WEB
        && own_port.is_none()
    {
        site.spread(&mut table);
    }
    table.set("boot.command", command_with_port(process.command, name, site.is_none(), siblings));
    // A worker's pool finishes its tasks only if the parent alone gets the signal.
    if name != WEB && name != RELEASE && !is_wrapped(process.command) {
        table.set("boot.stop_target", Value::text("main"));
    }
    if name == WEB {
        let fixed = own_port.map(|port| {
            let port = if site.is_none() {
                Value::text(format!("${{PORT:-{port}}}"))
            } else {
                Value::Number(port.into())
            };
            Value::fields([("http", Some(port))])
        });
        table.set("boot.ports", fixed.unwrap_or_else(|| Value::List(vec![Value::text("http")])));
    }
    let mut env = Vec::new();
    if site.is_none() {
        table.set("boot.env_file", env_file.clone());
        env = foreman_env();
    }
    let passed = variables(process.command)
        .into_iter()
        .filter(|name| !PROVIDED.contains(name) && !name.starts_with("LEVELHEAD_"));
    env.extend(passed.map(|name| (name.to_owned(), Value::passed_through())));
    table.set_each("boot.env", env);
    if name == WEB {
        table.set("policy.probes.readiness", accepts_on("http"));
        if let Some(site) = site {
            site.probe(&mut table);
            site.judge(&mut table);
        }
    } else if name == RELEASE {
        table.set("policy.restart.attempts", Value::Number(1));
    }
    table
}

/// A probe of the port with that name.
fn accepts_on(port: &str) -> Value {
    Value::fields([("tcp", Some(Value::text(port))), ("interval", Some(Value::text("1s")))])
}

/// The command as a plain string if it needs no shell, or else as an argument of `sh -c`.
fn command(line: &str) -> Value {
    wrapped(line, escaped(line))
}

/// Like [`command`]. A port in the line can be changed by a variable, so that a second checkout can
/// run beside the first.
fn command_with_port(line: &str, name: &str, is_local: bool, siblings: &Siblings) -> Value {
    let escaped = |text: &str| siblings.escaped(text);
    let written = match own_port(line) {
        Some((port, at)) if is_local => {
            let port = if name == WEB { "{port}".to_owned() } else { names::port_variable(port) };
            [escaped(&line[..at.start]), port, escaped(&line[at.end..])].concat()
        }
        None if name == WEB => escaped(line) + port_argument(line).unwrap_or_default(),
        Some(_) | None => escaped(line),
    };
    wrapped(line, written)
}

/// The argument for the development servers of Django and Flask, which do not read PORT.
fn port_argument(line: &str) -> Option<&'static str> {
    let has =
        |name: &str| line.split_whitespace().any(|word| word.rsplit('/').next() == Some(name));
    if !is_plain(line)
        || (has("runserver")
            && line.split("runserver").skip(1).any(|rest| rest.contains(char::is_numeric)))
    {
        None
    } else if has("runserver") {
        Some(" {port}")
    } else {
        (has("flask") && has("run")).then_some(" --port {port}")
    }
}

fn escaped(text: &str) -> String {
    Template::literal(text).written_without_placeholders()
}

fn wrapped(line: &str, written: String) -> Value {
    if is_plain(line) {
        return Value::text(written);
    }
    Value::List(vec![Value::text("sh"), Value::text("-c"), Value::text(written)])
}

fn is_plain(line: &str) -> bool {
    // A shell would expand these too, although the config file takes them as they are.
    !line.contains(['$', '?', '[', '!']) && command_line::split(line, false).is_ok()
}

/// True if the main process is a shell, or starts one, which would not pass a signal on.
fn is_wrapped(line: &str) -> bool {
    let mut words = line.split_whitespace();
    let program = words.next().unwrap_or_default().rsplit('/').next().unwrap_or_default();
    let is_shell = ["sh", "bash", "dash", "zsh"].contains(&program)
        && words.next().is_some_and(|flag| flag.starts_with('-') && flag.contains('c'));
    program != "exec"
        && (!is_plain(line) || is_shell || ["npm", "npx", "pnpm", "yarn"].contains(&program))
}

/// The upper-case variables that a shell command mentions.
fn variables(command: &str) -> BTreeSet<&str> {
    let after_dollars = command.split('$').skip(1).map(|text| text.trim_start_matches('{'));
    let names = after_dollars
        .filter_map(|text| text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').next());
    names.filter(|name| is_variable_name(name) && !name.contains(char::is_lowercase)).collect_tree()
}

/// The port that a command names itself, as in `-p 3000`, `PORT=3000` or `0.0.0.0:8000`, and its place.
fn own_port(command: &str) -> Option<(u16, Range<usize>)> {
    if variables(command).contains("PORT") {
        return None;
    }
    let words: Vec<&str> =
        command.split([' ', '\t', '=', '"', '\'']).filter(|word| !word.is_empty()).collect();
    words.iter().zip(words.iter().skip(1)).find_map(|(before, word)| {
        let address = word.trim_start_matches("tcp://").rsplit_once(':');
        let address = address.filter(|(host, _)| {
            ["", "0", "0.0.0.0", "127.0.0.1", "localhost", "[::]"].contains(host)
        });
        let flagged =
            ["-p", "--port", "PORT", "runserver", "http.server"].contains(before).then_some(*word);
        let digits = address.map(|(_, port)| port).or(flagged)?;
        let port = digits.parse().ok().filter(|port| *port > 0)?;
        let start = digits.as_ptr().addr() - command.as_ptr().addr();
        Some((port, start..start + digits.len()))
    })
}
