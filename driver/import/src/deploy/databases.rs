//! Adds the groups of databases to the text of a cluster file, and tells its other groups about them.

use std::path::{Path, PathBuf};

use driver_project::{
    Choices, Engine, Facts, Folder, Secret,
    env_files::{self, Values},
    frameworks,
    meaning::{self, has_word, is_one_of},
    outcome::{ImportError, Result},
};
use toml_edit::{Array, DocumentMut, InlineTable, Item, TableLike};

use super::{report, templates};
use crate::{
    Imported,
    document::{self, Table, Value},
};

/// The longest chain of templates that is followed.
const CHAIN_MAX: usize = 8;
/// The keys that give a group the project's code.
const CODE: [[&str; 2]; 2] = [["boot", "source"], ["shape", "build"]];
const SERVERS: &str = "postgres postgres.sh mariadbd mysqld redis-server valkey-server";

/// The existing file `text` with the databases of `engines`. `secrets_file` gets their passwords.
pub fn add_databases(
    text: &str,
    directory: &Path,
    tracked: &[PathBuf],
    engines: &[Engine],
    secrets_file: &str,
) -> Result<Imported> {
    let folder = &Folder::open(directory, tracked);
    let choices = Choices { with: engines.to_vec(), ..Choices::default() };
    let mut read = Facts::new(folder, &[], &choices, secrets_file);
    frameworks::read(folder, None, "", &mut read);

    // The file has all else that the project says.
    let facts = &mut Facts::new(folder, &[], &choices, secrets_file);
    let mut files = read.data.iter().chain(read.sqlite.values().map(|(_, file)| file));
    if let Some(file) = files.find(|path| env_files::is_database_file(path))
        && engines.iter().any(|engine| engine.is_sql())
    {
        facts.warn(file, "the new database starts empty, and the next `up` may switch the site to it; export your SQLite data first, and import it there");
    }
    facts.variables = read.variables;
    facts.schemes = read.schemes;
    facts.sqlite = read.sqlite;
    facts.data = read.data;

    let imported = add(Imported { text: text.to_owned(), ..Imported::default() }, facts)?;
    Ok(report::of_secrets(imported, folder, facts))
}

/// Adds the databases of `facts`.
pub(super) fn add(mut imported: Imported, facts: &mut Facts) -> Result<Imported> {
    for engine in facts.databases.clone() {
        let file = File(imported.text.parse().map_err(|error: toml_edit::TomlError| {
            let message = format!("the cluster file is not valid: {}", error.message());
            ImportError::hinted(message, "`levelhead validate` shows the place")
        })?);
        match file.groups().iter().find(|group| file.engine_of(group) == Some(engine)) {
            Some(group) if facts.choices.with.contains(&engine) => {
                facts.took(group, format!("it is {} already, so none was added", engine.name()));
            }
            Some(_) => {}
            None => imported.text = file.with(engine, facts)?,
        }
    }
    Ok(imported)
}

struct File(DocumentMut);

impl File {
    fn with(mut self, engine: Engine, facts: &mut Facts) -> Result<String> {
        let name = engine.name();
        let (port, password, container) = templates::of(engine);
        if let Some(kind) =
            ["group", "volume", "service"].iter().find(|kind| self.get(&[kind, name]).is_some())
        {
            let message =
                format!("the file has a {kind} `{name}`, whose data would not know a new password");
            return Err(ImportError::hinted(
                message,
                "rename or remove it, and repeat the command",
            ));
        }

        let clients = self.clients();
        let first = clients.first().cloned().unwrap_or_default();
        let provider = self.text_of(&first, &["provider"]).unwrap_or_default().to_owned();
        let hosts = self.hosts(&provider);
        let containers = clients.iter().filter(|group| self.is_container(group)).count();
        // PostgreSQL refuses to run as root.
        let is_root = match hosts.first() {
            Some((_, address)) => address.starts_with("root@"),
            None => rustix::process::geteuid().is_root(),
        };
        let from_package = engine == Engine::Postgres && containers == 0 && !is_root;

        // Names resolve among the containers of one host.
        let is_on_first = |group| {
            self.text_of(group, &["placement", "require", "host"])
                == hosts.first().map(|(host, _)| host.as_str())
        };
        let by_name = self.get(&["provider", &provider, "service_names"]).and_then(Item::as_bool)
            == Some(true)
            && containers == clients.len()
            && (hosts.len() == 1 || clients.iter().map(String::as_str).all(is_on_first));
        let mut variables = templates::client_variables(engine, facts);
        for value in variables.values_mut() {
            *value = value.replace("@PASSWORD", &format!("${{{password}}}"));
            if by_name {
                *value = value.replace("@HOST", name).replace("@PORT", &port.to_string());
            }
            for (mark, part) in [("@HOST:@PORT", ""), ("@HOST", ".host"), ("@PORT", ".port")] {
                *value = value.replace(mark, &format!("{{service:{name}{part}}}"));
            }
        }

        self.connect(&clients, name, &variables, facts);
        facts.add_secret(password, Secret::New);
        let source = if facts.known.contains_key(password) { ".env" } else { &facts.secrets_file };
        self.add_env_file(source);
        self.add_env_file(&facts.secrets_file);
        if from_package && !hosts.is_empty() {
            self.push(&["provider", &provider, "packages"], "postgresql".into());
        }

        let mut group = Table::new("group", name);
        let is_beside = containers > 0 || from_package || !hosts.is_empty();
        group.set("provider", (is_beside && !provider.is_empty()).then_some(&provider));
        let keys = if from_package { templates::POSTGRES_OF_PACKAGE } else { container };
        let common = format!(
            "boot.secret_env.{password} = \"env:{password}\"\nboot.stop_grace = \"2m\"\npolicy.timeouts.cancel = \"3m\"\n"
        );
        let service = (!by_name).then(|| Table::new("service", name));
        let rest = document::render([volume(name, &hosts)].into_iter().chain(service));
        facts.took(name, format!("added; it stops for a backup at 03:00 UTC, which `levelhead volume restore {name} --latest --stop` restores"));
        Ok(format!(
            "{}\n\n{}{keys}{common}\n{rest}",
            self.0.to_string().trim_end(),
            document::render([group])
        ))
    }

    /// Makes `clients` wait for the group `database`, and gives them its `variables` unless they use another one.
    fn connect(
        &mut self,
        clients: &[String],
        database: &str,
        variables: &Values,
        facts: &mut Facts,
    ) {
        for (name, value) in
            variables.iter().filter(|(name, _)| meaning::ends_in(name, "url uri host"))
        {
            let is_remote = facts
                .known
                .get(name)
                .is_some_and(|own| meaning::is_other_machine(meaning::host(own)));
            let is_set = |group: &String| {
                ["env", "secret_env"]
                    .iter()
                    .any(|key| self.text_of(group, &["boot", key, name]).is_some())
            };
            if is_remote || clients.iter().any(is_set) {
                return facts.warn(database, format!("{name} is set already, and stays; once your data is here, use `boot.env.{name} = \"{value}\"`"));
            }
        }

        for group in clients {
            // All groups of a template with the code are clients.
            let template = self.templates_of(&["group", group]).pop().unwrap_or_default();
            let has_code = CODE
                .iter()
                .any(|[table, key]| self.get(&["template", &template, table, key]).is_some());
            for (name, value) in variables {
                let own = ["group", group, "boot", "env", name];
                let is_shared = has_code && self.get(&own).is_none();
                let path =
                    if is_shared { ["template", &template, "boot", "env", name] } else { own };
                if self.of_group(group, &["boot", "secret_env", name]).is_none() {
                    self.set(&path, value.into());
                }
            }

            if self.get(&["group", group, "after"]).is_some_and(|after| !after.is_table_like()) {
                self.push(&["group", group, "after"], database.into());
            } else {
                self.set(&["group", group, "after", database], "ready".into());
            }
        }
    }

    fn add_env_file(&mut self, file: &str) {
        let listed = self.get(&["env_file"]).map(Item::to_string).unwrap_or_default();
        if listed.split(['"', '\'']).all(|path| path != file) {
            let entry: [(_, toml_edit::Value); 2] =
                [("path", file.into()), ("required", false.into())];
            self.push(&["env_file"], InlineTable::from_iter(entry).into());
        }
    }

    /// The groups with the project's code, or else all that are no database.
    fn clients(&self) -> Vec<String> {
        let mut groups = self.groups();
        groups.retain(|group| self.engine_of(group).is_none());
        let has_code = |group: &String| CODE.iter().any(|key| self.of_group(group, key).is_some());
        if groups.iter().any(has_code) {
            groups.retain(has_code);
        }
        groups
    }

    fn engine_of(&self, group: &str) -> Option<Engine> {
        if let Some(image) = self.text_of(group, &["shape", "image"]) {
            return Engine::named(meaning::base_name(image));
        }
        let command = self.of_group(group, &["boot", "command"])?.to_string();
        let has_data = self.of_group(group, &["boot", "volumes"]).is_some()
            || has_word(&command, "data server");
        let server = command
            .split([' ', '/', '"', '\''])
            .find(|word| has_data && is_one_of(word, SERVERS))?;
        Engine::named(server.trim_end_matches('d'))
    }

    fn is_container(&self, group: &str) -> bool {
        ["image", "build"].iter().any(|key| self.of_group(group, &["shape", key]).is_some())
    }

    /// The name and the address of each host of `provider`.
    fn hosts(&self, provider: &str) -> Vec<(String, String)> {
        let list = self.get(&["provider", provider, "hosts"]);
        let mut all = Vec::new();
        for entry in (0..).map_while(|index: usize| list?.get(index)) {
            let address = entry.get("address").unwrap_or(entry).as_str().unwrap_or_default();
            let name = entry.get("name").and_then(Item::as_str).or(crate::site::host_of(address));
            all.push((name.unwrap_or(address).to_owned(), address.to_owned()));
        }
        all
    }

    fn get(&self, path: &[&str]) -> Option<&Item> {
        path.iter().try_fold(self.0.as_item(), |item, key| item.get(key))
    }

    fn groups(&self) -> Vec<String> {
        let tables = self.get(&["group"]).and_then(Item::as_table_like);
        tables.into_iter().flat_map(TableLike::iter).map(|(name, _)| name.to_owned()).collect()
    }

    fn text_of(&self, group: &str, path: &[&str]) -> Option<&str> {
        self.of_group(group, path)?.as_str()
    }

    fn templates_of(&self, owner: &[&str]) -> Vec<String> {
        let Some(extends) = self.get(&[owner, &["extends"]].concat()) else { return Vec::new() };
        let listed = extends.as_array().into_iter().flatten().filter_map(toml_edit::Value::as_str);
        listed.chain(extends.as_str()).map(str::to_owned).collect()
    }

    /// A key of a group, or of its templates.
    fn of_group(&self, group: &str, path: &[&str]) -> Option<&Item> {
        let mut found = self.get(&[&["group", group], path].concat());
        let mut templates = self.templates_of(&["group", group]);
        for _ in 0..CHAIN_MAX {
            let Some(name) = templates.pop() else { break };
            found = found.or(self.get(&[&["template", &name], path].concat()));
            templates.extend(self.templates_of(&["template", &name]));
        }
        found
    }

    /// Does nothing if a key on the way is no table, which `validate` reports.
    fn set(&mut self, path: &[&str], value: toml_edit::Value) {
        let Some((last, parents)) = path.split_last() else { return };
        let mut item = self.0.as_item_mut();
        for key in parents {
            let Some(table) = item.as_table_like_mut() else { return };
            let mut new = InlineTable::new();
            new.set_dotted(true);
            item = table.entry(key).or_insert(Item::Value(new.into()));
        }
        if let Some(table) = item.as_table_like_mut() {
            *table.entry(last).or_insert(Item::None) = Item::Value(value);
        }
        item.as_inline_table_mut().into_iter().for_each(InlineTable::fmt);
    }

    /// Adds to a list, which may be missing or written as one value.
    fn push(&mut self, path: &[&str], value: toml_edit::Value) {
        let present = self.get(path).and_then(|item| item.clone().into_value().ok());
        let mut list = match present {
            Some(toml_edit::Value::Array(list)) => list,
            single => single.map(|value| value.decorated("", "")).into_iter().collect::<Array>(),
        };
        list.push(value);
        self.set(path, list.into());
    }
}

/// The archives go to a second host if there is one.
fn volume(name: &str, hosts: &[(String, String)]) -> Table {
    let host = |index: usize| hosts.get(index).map(|(name, _)| name);
    let backup = Value::with("schedule", "0 3 * * *").and("stop", true).and("keep", 7);
    let backup = backup.and("host", host(1)).and("to", host(1).is_none().then_some("backups"));
    Table::new("volume", name).with("host", host(0)).with("backup", backup)
}
