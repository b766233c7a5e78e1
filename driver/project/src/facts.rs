//! The facts about one application, and where each came from.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use super::meaning::{self, is_one_of};
use crate::outcome::{Note, Question, Rank};

pub const WEB: &str = "web";
pub const RELEASE: &str = "release";

/// The user's answers, which win over every file.
#[derive(Clone, Debug, Default)]
pub struct Choices {
    pub from: Vec<String>,
    pub web: Option<String>,
    pub port: Option<u16>,
    pub with: Vec<Engine>,
}

/// A database that there is a template for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Engine {
    Postgres,
    Mariadb,
    Redis,
}

impl Engine {
    /// Reads the name of an image, an add-on or an adapter, or the scheme of a URL.
    pub fn named(name: &str) -> Option<Self> {
        let rows = [
            (Self::Postgres, "postgres postgresql postgis pg pgsql pgvector timescaledb"),
            (Self::Mariadb, "mariadb mysql mysql2 trilogy jawsdb cleardb"),
            (Self::Redis, "redis rediss valkey rediscloud"),
        ];
        rows.into_iter().find(|(_, words)| meaning::has_word(name, words)).map(|(engine, _)| engine)
    }

    /// Also the name of its group and its volume.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Postgres => "postgres",
            Self::Mariadb => "mariadb",
            Self::Redis => "redis",
        }
    }

    pub const fn title(self) -> &'static str {
        match self {
            Self::Postgres => "PostgreSQL",
            Self::Mariadb => "MariaDB",
            Self::Redis => "Redis",
        }
    }

    /// True if a project needs only one of the two.
    pub(crate) fn replaces(self, other: Self) -> bool {
        (self == Self::Redis) == (other == Self::Redis)
    }
}

/// From the weakest claim to the strongest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Secret {
    Optional,
    Required,
    /// Any random value will do.
    Random,
    File(&'static str),
}

#[derive(Default)]
pub struct Facts {
    pub domains: Vec<String>,
    pub port: Option<u16>,
    /// Shell commands by the name of their group.
    pub commands: Vec<(String, String)>,
    /// The paths that hold data. A relative one starts at the code.
    pub data: Vec<String>,
    /// The variables that name a database file, each with its value and that file.
    pub sqlite: BTreeMap<String, (String, String)>,
    pub env: BTreeMap<String, String>,
    pub build_args: BTreeMap<String, String>,
    pub stop_signal: Option<String>,
    pub secrets: BTreeMap<String, Secret>,
    pub databases: Vec<Engine>,
    /// The databases that are on another machine, or that a file takes the place of.
    pub provided: Vec<Engine>,
    /// The place of data that exists already, and that may depend on the present secrets.
    pub existing_data: Option<String>,
    /// The variables that the application reads.
    pub variables: BTreeSet<String>,
    /// The scheme of each variable that holds the URL of a database.
    pub schemes: BTreeMap<String, String>,
    pub questions: Vec<Question>,
    taken: Vec<(String, Vec<String>)>,
    warnings: Vec<Note>,
}

impl Facts {
    pub fn new(domains: &[String], choices: &Choices) -> Self {
        Self {
            domains: domains.to_vec(),
            port: choices.port,
            databases: choices.with.clone(),
            ..Self::default()
        }
    }

    pub fn took(&mut self, source: &str, what: impl Into<String>) {
        let what = what.into();
        match self.taken.iter_mut().find(|(known, _)| known == source) {
            Some((_, all)) if all.contains(&what) => {}
            Some((_, all)) => all.push(what),
            None => self.taken.push((source.to_owned(), vec![what])),
        }
    }

    pub fn warn(&mut self, source: &str, message: impl Into<String>) {
        self.warnings.push(Note::general(Path::new(source), message).ranked(Rank::Action));
    }

    pub fn adopt_warnings(&mut self, other: Self) {
        self.warnings.extend(other.warnings);
    }

    pub fn notes(&self) -> impl Iterator<Item = Note> {
        let taken =
            self.taken.iter().map(|(source, all)| Note::general(Path::new(source), all.join(", ")));
        taken.chain(self.warnings.iter().cloned())
    }

    pub fn set_port(&mut self, source: &str, port: Option<u16>) {
        if let (None, Some(port @ 1..)) = (self.port, port) {
            self.port = Some(port);
            self.took(source, format!("port {port}"));
        }
    }

    pub fn command(&self, name: &str) -> Option<&str> {
        self.commands.iter().find(|(known, _)| known == name).map(|(_, line)| line.as_str())
    }

    pub fn add_command(&mut self, source: &str, name: &str, line: &str) {
        if self.command(name).is_none() {
            self.commands.push((name.to_owned(), line.to_owned()));
            self.took(
                source,
                if name == RELEASE {
                    "the migration".to_owned()
                } else {
                    format!("the command of {name}")
                },
            );
        }
    }

    pub fn add_data(&mut self, source: &str, path: &str) {
        let path = path.trim_start_matches("./").trim_end_matches('/');
        let is_plain = !path.is_empty()
            && !path.contains(['$', ':', '*', '%', '{', '<'])
            && !path.split('/').any(|part| is_one_of(part, ". .."));
        if is_plain && !self.data.iter().any(|known| Path::new(path).starts_with(known)) {
            self.data.push(path.to_owned());
            self.took(source, format!("data in {path}"));
        }
    }

    pub(crate) fn set_env(&mut self, source: &str, name: &str, value: &str) {
        if meaning::is_usable(name) && !self.env.contains_key(name) {
            self.env.insert(name.to_owned(), value.to_owned());
            self.took(source, name);
        }
    }

    pub(crate) fn add_secret(&mut self, name: &str, kind: Secret) {
        if meaning::is_usable(name) {
            self.variables.insert(name.to_owned());
            let kind = if meaning::is_random(name) { kind.max(Secret::Random) } else { kind };
            let strongest = self.secrets.remove(name).max(Some(kind));
            self.secrets.extend(strongest.map(|kind| (name.to_owned(), kind)));
        }
    }

    pub fn need(&mut self, source: &str, engine: Engine) {
        if !self.databases.iter().chain(&self.provided).any(|known| known.replaces(engine)) {
            self.databases.push(engine);
            self.took(source, format!("needs {}", engine.title()));
        }
    }

    /// Chooses among the parts that could serve the site.
    pub fn choose_web(&mut self, candidates: Vec<String>, choices: &Choices) -> Option<String> {
        let first = choices.web.clone().or_else(|| candidates.first().cloned());
        if choices.web.is_none() && candidates.len() > 1 {
            self.questions.push(Question::Web(candidates));
        }
        first
    }
}
