//! Reads `.env` and its example. An example shows which variables there are, but its values are public.

use std::{collections::BTreeMap, path::Path};

use crate::{
    Basis::{self, Declared, Guessed},
    Engine, Facts, Folder, Secret, check,
    meaning::{self, Url, ends_in, has_word, is_one_of},
};

pub const EXAMPLE: &str = "example sample template dist";

pub type Values = BTreeMap<String, String>;

/// Reads the lines that it understands, because an example need not be valid.
pub fn values(folder: &Folder, file: &str) -> Values {
    // tidy: reads a project's env file
    let mut all = Values::new();
    for (name, text) in folder.statements(file).lines().filter_map(|line| line.split_once('=')) {
        let name = name.trim().trim_start_matches("export ");
        let value = match text.trim().chars().next() {
            Some(quote @ ('"' | '\'')) => text.split(quote).nth(1),
            _ => text.split(" #").next().map(str::trim),
        };
        if meaning::is_usable(name) {
            all.insert(name.to_owned(), value.unwrap_or_default().to_owned());
        }
    }
    all
}

/// The example of the file at `path`, such as `.env.sample` or `example.env` for `.env`.
pub fn example_of<'a>(folder: &'a Folder, path: &str) -> Option<&'a str> {
    let examples = folder.below("").filter(|file| {
        Folder::parent(file) == Folder::parent(path)
            && has_word(file, EXAMPLE)
            && !has_word(file, "test")
            && meaning::words(path).all(|word| has_word(file, word))
    });
    examples.min_by_key(|file| (!has_word(file, meaning::PRODUCTION), file.len()))
}

/// The values of the env file at `path` that the user has chosen. Those of a tracked file are public.
pub fn private(folder: &Folder, path: &str) -> Values {
    let example = values(folder, example_of(folder, path).unwrap_or_default());
    let is_public = folder.is_tracked(path);
    let mut own = values(folder, path);
    own.retain(|name, value| !is_public && !value.is_empty() && example.get(name) != Some(value));
    own
}

/// Reads the user's own values, and notes the databases that they place on other machines.
pub(crate) fn read_known(folder: &Folder, facts: &mut Facts) {
    facts.known = private(folder, ".env");
    let earlier = values(folder, &facts.secrets_file);
    facts.known.extend(earlier.into_iter().filter(|(_, value)| !value.is_empty()));

    for (name, value) in facts.known.clone() {
        let engine = match Url::parse(&value) {
            Some(url) => Engine::named(url.scheme),
            None if is_one_of(&name, "DB_HOST DATABASE_HOST PGHOST") => Some(Engine::Postgres),
            None => Engine::named(&name).filter(|_| ends_in(&name, "host")),
        };
        let Some(engine) = engine else { continue };
        if meaning::is_other_machine(meaning::host(&value)) && !has_word(&name, "test shadow") {
            facts.provided.push(engine);
            facts.took(".env", format!("{name} names another machine"));
            if engine.is_sql() {
                facts.existing_data = Some(format!("the database of {name}"));
            }
        }
    }
}

pub(crate) fn read(folder: &Folder, facts: &mut Facts) {
    let own = values(folder, ".env");
    for (name, value) in &own {
        read_variable(Guessed(".env"), name, value, facts);
    }

    let Some(file) = example_of(folder, ".env") else { return };
    let mut unset = values(folder, file);
    unset.retain(|name, value| {
        let is_set = own.contains_key(name) || facts.settled.contains(name) || name == "PORT";
        !is_set && !read_variable(Guessed(file), name, value, facts) && !value.is_empty()
    });
    if !unset.is_empty() {
        let names = unset.into_keys().collect::<Vec<_>>().join(", ");
        facts.guess(file, check::EXAMPLE, format!("the site runs without its values for {names}"));
    }
}

/// Reads one variable. Returns true if its value is of no use on the site.
pub(crate) fn read_variable(basis: Basis<'_>, name: &str, value: &str, facts: &mut Facts) -> bool {
    facts.variables.insert(name.to_owned());
    let url = Url::parse(value);
    let (file, secret) = match basis {
        Declared(file) => (file, Secret::Required),
        Guessed(file) => (file, Secret::Optional),
    };

    if has_word(name, "test shadow") {
        return false;
    } else if let Some(path) = sqlite_file(value) {
        facts.provided.push(Engine::Postgres);
        facts.sqlite.entry(name.to_owned()).or_insert((value.to_owned(), path.to_owned()));
    } else if let Some((url, engine)) = url.and_then(|url| Some((url, Engine::named(url.scheme)?)))
    {
        facts.schemes.insert(name.to_owned(), url.scheme.to_owned());
        let is_hosted = meaning::is_other_machine(url.host) && !has_word(url.host, "example your");
        if is_hosted && !facts.has(engine) {
            facts.provided.push(engine);
            facts.warn(file, format!("{name} names a hosted database; set your own in {}, or add one with `levelhead init --with {}`", facts.secrets_file, engine.name()));
        }
        facts.need(basis, engine);
    } else if meaning::has_password(name, value) {
        let is_ours = meaning::is_own_password(name) && !value.is_empty();
        facts.add_secret(name, if is_ours { Secret::Random } else { secret });
    } else if let Some(own) = meaning::for_production(name, value, &facts.domains) {
        facts.set_env(Guessed(file), name, &own);
    } else if let Some(engine) = Engine::named(value).filter(|_| is_driver(name)) {
        facts.need(basis, engine);
        facts.set_env(basis, name, value);
    } else {
        return false;
    }
    true
}

fn is_driver(name: &str) -> bool {
    has_word(name, "db database") && ends_in(name, "connection client engine adapter driver type")
}

fn sqlite_file(value: &str) -> Option<&str> {
    let path = value.split('?').next()?;
    let marks = [":///", "://", "file:", "sqlite:"];
    let path = marks.iter().find_map(|mark| Some(path.split_once(mark)?.1)).unwrap_or(path);
    (is_database_file(path) && !path.contains(['@', '%'])).then_some(path)
}

pub fn is_database_file(path: &str) -> bool {
    let ending = Path::new(path).extension().unwrap_or_default();
    is_one_of(&ending.to_string_lossy(), "db sqlite sqlite3")
}
