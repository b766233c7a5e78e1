//! The facts about one application, and where each came from.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use crate::{
    Folder, env_files,
    meaning::{self, is_one_of},
    outcome::{Note, Question, Rank},
};

pub const WEB: &str = "web";
pub const RELEASE: &str = "release";

/// How the user finds out whether each kind of guess was right.
pub mod check {
    pub const BUILD: &str = "the first `up` shows whether it builds and starts";
    pub const ARGUMENT: &str = "if the build needs one, set it in `shape.build.args`";
    pub const REAL_PORT: &str = "the first `up` names the real port if it is another";
    pub const DATA: &str = "`up` lists the files that nodes write outside `boot.volumes`";
    pub const DATABASE: &str = "check that the program finds it by the variables in `boot.env`";
    pub const MIGRATION: &str = "after the first `up`, open a page that reads the database";
    pub const INSTRUCTIONS: &str = "compare with the project's instructions for production";
    pub const FROM: &str = "for another, delete the cluster file and repeat this with --from";
    pub const OTHER_WEB: &str = "for another, delete the cluster file and repeat this with --web";
    pub const EXAMPLE: &str = "if a node's log asks for one, add it to `boot.env`";
}

/// The file that a fact comes from.
#[derive(Clone, Copy)]
pub enum Basis<'a> {
    /// The file states the fact.
    Declared(&'a str),
    /// The file only suggests it.
    Guessed(&'a str),
}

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

    pub fn is_sql(self) -> bool {
        self != Self::Redis
    }
}

/// From the weakest claim to the strongest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Secret {
    Optional,
    Required,
    /// Any random value will do, unless data exists that depends on the present one.
    Random,
    /// The password of a database that `init` adds.
    New,
    File(String),
}

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Facts {
    pub domains: Vec<String>,
    pub choices: Choices,
    /// The env file that gets the generated secrets.
    pub secrets_file: String,
    /// The user's own values, and those that were generated earlier.
    pub known: BTreeMap<String, String>,
    pub is_image: bool,
    /// True if a Compose file lists all servers of the project.
    pub is_stack: bool,
    /// True if its container uses the server's network, so that visitors can bypass the gateway.
    pub has_public_port: bool,
    pub port: Option<u16>,
    /// Shell commands by the name of their group.
    pub commands: Vec<(String, String)>,
    /// The paths that hold data. A relative one starts at the code.
    pub data: Vec<String>,
    /// True if a file lists the volumes of the image, so that none is guessed.
    pub has_declared_data: bool,
    /// The variables that name a database file, each with its value and that file.
    pub sqlite: BTreeMap<String, (String, String)>,
    pub env: BTreeMap<String, String>,
    /// The variables that the image or its Compose service sets, and that no guess replaces.
    pub settled: BTreeSet<String>,
    pub build_args: BTreeMap<String, String>,
    pub stop_signal: Option<String>,
    pub secrets: BTreeMap<String, Secret>,
    /// The variables whose values come from an example.
    pub samples: BTreeSet<String>,
    pub databases: Vec<Engine>,
    /// The databases that are elsewhere, or that a file takes the place of.
    pub provided: Vec<Engine>,
    /// The place of data that exists already, and that may depend on the present secrets.
    pub existing_data: Option<String>,
    /// The variables that the project's settings and env files name.
    pub variables: BTreeSet<String>,
    /// The scheme of each variable that holds the URL of a database.
    pub schemes: BTreeMap<String, String>,
    /// The files that are used, although no note names them.
    pub read_files: Vec<String>,
    pub questions: Vec<Question>,
    /// For each file, the declared facts, and the guesses by their check.
    taken: Vec<(String, Option<&'static str>, Vec<String>)>,
    warnings: Vec<Note>,
}

impl Facts {
    /// Starts with the user's choices and own values.
    pub fn new(folder: &Folder, domains: &[String], choices: &Choices, secrets_file: &str) -> Self {
        let mut facts = Self { choices: choices.clone(), port: choices.port, ..Self::default() };
        facts.domains = domains.to_vec();
        secrets_file.clone_into(&mut facts.secrets_file);
        facts.databases.clone_from(&choices.with);
        env_files::read_known(folder, &mut facts);
        facts
    }

    pub fn took(&mut self, file: &str, what: impl Into<String>) {
        self.record(Basis::Declared(file), "", what.into());
    }

    pub fn guess(&mut self, file: &str, check: &'static str, what: impl Into<String>) {
        self.record(Basis::Guessed(file), check, what.into());
    }

    fn record(&mut self, basis: Basis<'_>, check: &'static str, what: String) {
        let (file, check) = match basis {
            Basis::Declared(file) => (file, None),
            Basis::Guessed(file) => (file, Some(check)),
        };
        match self.taken.iter_mut().find(|(known, how, _)| known == file && *how == check) {
            Some((.., all)) if all.contains(&what) => {}
            Some((.., all)) => all.push(what),
            None => self.taken.push((file.to_owned(), check, vec![what])),
        }
    }

    pub fn warn(&mut self, file: &str, message: impl Into<String>) {
        self.warnings.push(Note::general(Path::new(file), message).ranked(Rank::Action));
    }

    pub fn notes(&self) -> Vec<Note> {
        let mut notes = Vec::new();
        for (file, check, all) in &self.taken {
            let end = check.map(|check| format!("; {check}")).unwrap_or_default();
            let rank = if check.is_some() { Rank::Guess } else { Rank::Difference };
            notes.push(Note::general(Path::new(file), all.join(", ") + &end).ranked(rank));
        }
        notes.extend(self.warnings.iter().cloned());
        // Several services may cause the same warning.
        notes.dedup();
        notes
    }

    pub fn set_port(&mut self, basis: Basis<'_>, port: Option<u16>) {
        if let (None, Some(port @ 1..)) = (self.port, port) {
            self.port = Some(port);
            self.record(basis, check::REAL_PORT, format!("port {port}"));
        }
    }

    pub fn command(&self, name: &str) -> Option<&str> {
        self.commands.iter().find(|(known, _)| known == name).map(|(_, line)| line.as_str())
    }

    pub fn add_command(&mut self, basis: Basis<'_>, name: &str, line: &str) {
        match name {
            _ if self.command(name).is_some() => return,
            RELEASE => self.record(basis, check::MIGRATION, "the migration".to_owned()),
            _ => self.record(basis, check::BUILD, format!("the command of {name}")),
        }
        self.commands.push((name.to_owned(), line.to_owned()));
    }

    pub fn add_data(&mut self, basis: Basis<'_>, path: &str) {
        let path = path.trim_start_matches("./").trim_end_matches('/');
        let is_plain = !path.is_empty()
            && !path.contains(['$', ':', '*', '%', '{', '<'])
            && !path.split('/').any(|part| is_one_of(part, ". .."));
        let is_declared = matches!(basis, Basis::Declared(_));
        self.has_declared_data |= is_declared;
        let is_open = is_declared || !(self.is_image && self.has_declared_data);
        if is_plain && is_open && !self.data.iter().any(|known| Path::new(path).starts_with(known))
        {
            self.data.push(path.to_owned());
            self.record(basis, check::DATA, format!("data in {path}"));
        }
    }

    pub fn set_env(&mut self, basis: Basis<'_>, name: &str, value: &str) {
        let is_open = !self.env.contains_key(name) && !self.settled.contains(name);
        // The user's own value stays, unless it is one for development.
        let own = self.known.get(name);
        let is_kept =
            own.is_some_and(|it| meaning::for_production(name, it, &self.domains).is_none());
        if meaning::is_usable(name) && is_open && !is_kept {
            self.env.insert(name.to_owned(), value.to_owned());
            self.record(basis, check::INSTRUCTIONS, format!("{name}={value}"));
        }
    }

    pub fn add_secret(&mut self, name: &str, kind: Secret) {
        if meaning::is_usable(name) {
            let kind = if meaning::is_random(name) { kind.max(Secret::Random) } else { kind };
            let strongest = self.secrets.remove(name).max(Some(kind));
            self.secrets.extend(strongest.map(|kind| (name.to_owned(), kind)));
        }
    }

    /// True if the project has that database, or another that takes its place.
    pub fn has(&self, engine: Engine) -> bool {
        self.databases.iter().chain(&self.provided).any(|known| known.is_sql() == engine.is_sql())
    }

    /// `value` with the site's domain, if it is a URL of the site on the author's machine.
    pub fn own_url(&self, value: &str) -> Option<String> {
        let path = value.strip_prefix(&format!("http://localhost:{}", self.port?))?;
        let is_whole = path.is_empty() || path.starts_with('/');
        is_whole.then_some(format!("https://{}{path}", self.domains.first()?))
    }

    /// True if the site has an SQL server.
    pub fn has_server(&self) -> bool {
        self.databases.iter().any(|engine| engine.is_sql())
    }

    pub fn need(&mut self, basis: Basis<'_>, engine: Engine) {
        if !self.has(engine) {
            self.databases.push(engine);
            self.record(basis, check::DATABASE, format!("needs {}", engine.name()));
        }
    }

    /// Chooses among the parts that could serve the site.
    pub fn choose_web(&mut self, candidates: &[String]) -> Option<String> {
        self.choices.web.clone().or_else(|| self.choose(Question::Web, candidates))
    }

    /// Takes the first of `answers`. If there are more, that is a guess, and the user may be asked.
    pub fn choose(
        &mut self,
        question: fn(Vec<String>) -> Question,
        answers: &[String],
    ) -> Option<String> {
        let (first, others) = answers.split_first()?;
        if !others.is_empty() {
            self.questions.push(question(answers.to_vec()));
            let is_web = matches!(self.questions.last(), Some(Question::Web(_)));
            let check = if is_web { check::OTHER_WEB } else { check::FROM };
            self.guess(first, check, format!("this is the site, and not {}", others.join(" or ")));
        }
        Some(first.clone())
    }
}
