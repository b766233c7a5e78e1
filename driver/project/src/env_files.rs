//! Reads `.env` and its example. An example shows which variables there are, but its values are public.

use std::{collections::BTreeMap, path::Path};

use super::{
    Engine, Facts, Folder, Secret,
    meaning::{self, Url, ends_in, has_word, is_one_of},
};

const EXAMPLES: &str = ".env.production.example .env.prod.example .env.production.sample .env.example .env.sample .env.template .env.dist .env-example .env_example .env_sample .env.local.example .example.env example.env sample.env env.example env.sample env-example env-sample env.template template.env TEMPLATE.env";

pub type Values = BTreeMap<String, String>;

/// Reads the lines that it understands, because an example need not be valid.
pub fn values(folder: &Folder<'_>, file: &str) -> Values {
    // tidy: reads a project's env file
    let mut all = Values::new();
    for line in folder.statements(file).lines() {
        let Some((name, text)) = line.trim().trim_start_matches("export ").split_once('=') else {
            continue;
        };
        let value = match text.trim().chars().next() {
            Some(quote @ ('"' | '\'')) => text.split(quote).nth(1),
            _ => text.split(" #").next().map(str::trim),
        };
        if meaning::is_usable(name.trim()) {
            all.insert(name.trim().to_owned(), value.unwrap_or_default().to_owned());
        }
    }
    all
}

/// The example of the env file at `path`.
pub fn example_of(folder: &Folder<'_>, path: &str) -> Option<String> {
    if path.trim_start_matches("./") == ".env" {
        let is_variant = |file: &&str| {
            !file.contains('/')
                && has_word(file, "env")
                && has_word(file, "example sample")
                && !has_word(file, "test")
        };
        return folder
            .first(EXAMPLES)
            .or_else(|| folder.below("").filter(is_variant).last())
            .map(str::to_owned);
    }
    [".example", ".sample", "-sample", ".template", ".dist"]
        .iter()
        .map(|end| format!("{path}{end}"))
        .find(|path| folder.has(path))
}

/// The values of the env file at `path` that the user has chosen, and that are in no repository.
pub fn private(folder: &Folder<'_>, path: &str) -> Values {
    let example = example_of(folder, path).map(|file| values(folder, &file)).unwrap_or_default();
    let is_public = folder.is_tracked(path);
    let mut own = values(folder, path);
    own.retain(|name, value| !is_public && !value.is_empty() && example.get(name) != Some(value));
    own
}

/// Notes the databases that the user's own values place on other machines.
pub fn read_addresses(source: &str, values: &Values, facts: &mut Facts) {
    for (name, value) in values.iter().filter(|(name, _)| !has_word(name, "test shadow")) {
        let found = match Url::parse(value) {
            Some(url) => Engine::named(url.scheme).zip(Some(url.host)),
            None if is_one_of(name, "DB_HOST DATABASE_HOST PGHOST") => {
                Some((Engine::Postgres, value.as_str()))
            }
            None if ends_in(name, "host") => Engine::named(name).zip(Some(value.as_str())),
            None => None,
        };
        if let Some((engine, host)) = found
            && meaning::is_other_machine(host)
        {
            facts.provided.push(engine);
            facts.took(source, format!("{name} names another machine"));
            if engine != Engine::Redis {
                facts.existing_data = Some(format!("the database of {name}"));
            }
        }
    }
}

pub fn read(folder: &Folder<'_>, facts: &mut Facts) {
    let own = values(folder, ".env");
    for (name, value) in &own {
        read_sample(".env", name, value, facts);
    }
    let Some(file) = example_of(folder, ".env") else { return };
    let mut unset = Vec::new();
    for (name, value) in values(folder, &file).iter().filter(|(name, _)| !own.contains_key(*name)) {
        read_sample(&file, name, value, facts);
        if !facts.env.contains_key(name)
            && !facts.secrets.contains_key(name)
            && !facts.schemes.contains_key(name)
            && !facts.sqlite.contains_key(name)
            && name != "PORT"
        {
            unset.push(name.clone());
        }
    }
    if !unset.is_empty() {
        let more = unset
            .len()
            .checked_sub(8)
            .filter(|more| *more > 0)
            .map(|more| format!(" and {more} more"));
        unset.truncate(8);
        facts.took(
            &file,
            format!(
                "left out the sample values of {}{}",
                unset.join(" "),
                more.unwrap_or_default()
            ),
        );
    }
}

/// Reads one variable. Returns true if its value is of no use on the site.
pub(crate) fn read_sample(source: &str, name: &str, value: &str, facts: &mut Facts) -> bool {
    facts.variables.insert(name.to_owned());
    let url = Url::parse(value);
    let is_blank = value.is_empty() || is_one_of(value, "null none");
    if has_word(name, "test shadow") {
        return false;
    } else if let Some(file) = sqlite_file(value) {
        facts.provided.push(Engine::Postgres);
        facts.sqlite.entry(name.to_owned()).or_insert((value.to_owned(), file.to_owned()));
    } else if let Some((url, engine)) = url.and_then(|url| Some((url, Engine::named(url.scheme)?)))
    {
        facts.schemes.insert(name.to_owned(), url.scheme.to_owned());
        if meaning::is_other_machine(url.host) && !has_word(url.host, "example your") {
            facts.provided.push(engine);
        }
        facts.need(source, engine);
        facts.add_secret(name, Secret::Required);
    } else if url
        .is_some_and(|url| !url.password.is_empty() || has_word(url.scheme, "mongodb amqp"))
    {
        facts.add_secret(name, Secret::Required);
    } else if meaning::is_secret(name, value) {
        let needed = if meaning::is_own_password(name) { Secret::Random } else { Secret::Required };
        facts.add_secret(name, if is_blank { Secret::Optional } else { needed });
    } else if let Some(own) = meaning::for_production(name, value, &facts.domains) {
        facts.set_env(source, name, &own);
    } else {
        if has_word(name, "db database")
            && ends_in(name, "connection client engine adapter driver type")
        {
            if let Some(engine) = Engine::named(value) {
                facts.need(source, engine);
                facts.set_env(source, name, value);
            } else if has_word(value, "sqlite sqlite3") {
                facts.provided.push(Engine::Postgres);
            }
        }
        return false;
    }
    true
}

fn sqlite_file(value: &str) -> Option<&str> {
    let path = value.split('?').next()?;
    let path = [":///", "://", "file:", "sqlite:"]
        .iter()
        .find_map(|mark| Some(path.split_once(mark)?.1))
        .unwrap_or(path);
    // Symfony writes its own folder as `%kernel.project_dir%`.
    let path = path.rsplit("%/").next()?;
    (is_database_file(path) && !path.contains('@')).then_some(path)
}

pub fn is_database_file(path: &str) -> bool {
    Path::new(path)
        .extension()
        .is_some_and(|end| is_one_of(&end.to_string_lossy(), "db sqlite sqlite3"))
}
