//! Adds the groups of databases to the text of a cluster file, and tells its other groups about them.

use std::path::{Path, PathBuf};

use driver_project::{
    Choices, Engine, Facts, Folder, Secret, env_files, frameworks, meaning,
    meaning::has_word,
    outcome::{ImportError, Question, Result},
    secrets::Secrets,
};
use toml_edit::{Array, DocumentMut, InlineTable, Item, TableLike};

use super::templates::{self, Template};
use crate::{
    Imported, document,
    document::{Table, Value},
};

/// The longest chain of templates that is followed.
const CHAIN_MAX: usize = 8;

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
    let mut read = Facts::new(&[], &choices);
    read.variables = folder.variables();
    env_files::read(folder, &mut read);
    frameworks::read(folder, &mut read);
    let facts = &mut Facts::new(&[], &choices);
    frameworks::read_ignored_data(folder, &mut read);
    let mut files = read.data.iter().chain(read.sqlite.values().map(|(_, file)| file));
    if let Some(file) = files.find(|path| env_files::is_database_file(path))
        && engines.iter().any(|engine| *engine != Engine::Redis)
    {
        facts.warn(file, "the new database starts empty, and the next `up` may switch the site to it; export your SQLite data first, and import it there");
    }
    facts.variables = read.variables;
    facts.schemes = read.schemes;
    facts.sqlite = read.sqlite;
    facts.data = read.data;
    let secrets = Secrets::read(folder, secrets_file);
    env_files::read_addresses(".env", &secrets.known, facts);
    finish(Imported { text: text.to_owned(), ..Imported::default() }, secrets, facts)
}

/// Adds the databases of `facts`, and the report of all that was read.
pub(super) fn finish(
    mut imported: Imported,
    mut secrets: Secrets<'_>,
    facts: &mut Facts,
) -> Result<Imported> {
    for engine in facts.databases.clone() {
        let file = imported.text.parse().map_err(|error: toml_edit::TomlError| {
            ImportError::hinted(
                format!("the cluster file is not valid: {}", error.message()),
                "`levelhead validate` shows the place",
            )
        })?;
        let file = File(file);
        match file.names("group").iter().find(|group| file.engine_of(group) == Some(engine)) {
            Some(group) => {
                facts.took(group, format!("it is {} already, so none was added", engine.title()));
            }
            None => imported.text = file.with(engine, &mut secrets, facts)?,
        }
    }
    for question in facts.questions.clone() {
        let (flag, answers) = match question {
            Question::From(files) => ("--from", files),
            Question::Web(names) => ("--web", names),
        };
        facts.warn(&answers[0], format!("this was a guess; for another, delete the cluster file and repeat this with {flag} {}", answers[1..].join(" or ")));
    }
    let unset = facts.variables.iter().filter(|name| {
        let is_key = meaning::is_random(name)
            || (has_word(name, "auth") && meaning::ends_in(name, "secret"));
        (is_key || meaning::is_own_password(name))
            && !secrets.has(name)
            && !imported.text.contains(*name)
    });
    let unset = unset.cloned().collect::<Vec<_>>().join(", ");
    if !unset.is_empty() && !facts.domains.is_empty() {
        facts.warn(
            "the code",
            format!("it reads {unset}; unless you set them, it may use public defaults"),
        );
    }
    secrets.report(facts);
    imported.notes = facts.notes().chain(imported.notes).collect();
    imported.missing = secrets.required();
    imported.samples = secrets.samples;
    imported.generated = secrets.generated;
    imported.questions.clone_from(&facts.questions);
    Ok(imported)
}

struct File(DocumentMut);

impl File {
    fn with(
        mut self,
        engine: Engine,
        secrets: &mut Secrets<'_>,
        facts: &mut Facts,
    ) -> Result<String> {
        let name = engine.name();
        let Template { port, password, container } = templates::of(engine);
        let groups = self.names("group");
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
        let first = clients.first().or(groups.first()).cloned().unwrap_or_default();
        let provider = self
            .of_group(&first, &["provider"])
            .and_then(Item::as_str)
            .unwrap_or_default()
            .to_owned();
        let hosts = self.hosts(&provider);
        // PostgreSQL refuses to run as root.
        let is_root = hosts.first().map_or(rustix::process::geteuid().is_root(), |(_, address)| {
            address.starts_with("root@")
        });
        let has_containers = clients.iter().any(|group| self.is_container(group));
        let from_package = engine == Engine::Postgres && !has_containers && !is_root;
        let is_one_host = hosts.len() == 1
            || clients.iter().all(|group| {
                self.of_group(group, &["placement", "require", "host"]).and_then(Item::as_str)
                    == hosts.first().map(|(host, _)| host.as_str())
            });
        let by_name = self.get(&["provider", &provider, "service_names"]).and_then(Item::as_bool)
            == Some(true)
            && is_one_host
            && has_containers
            && clients.iter().all(|group| self.is_container(group));
        let (host, port) = if by_name {
            (name.to_owned(), port.to_string())
        } else {
            (format!("{{service:{name}.host}}"), format!("{{service:{name}.port}}"))
        };
        let address =
            if by_name { format!("{host}:{port}") } else { format!("{{service:{name}}}") };
        let mut variables = templates::client_variables(engine, facts);
        if engine != Engine::Redis
            && facts.variables.contains("DB_NAME")
            && !variables.contains_key("DB_NAME")
        {
            facts.warn("DB_NAME", "it may be the path of the SQLite file, so it does not name the new database; once the project uses that, set it to \"app\"");
        }
        for value in variables.values_mut() {
            *value = value
                .replace("@PASSWORD", &format!("${{{password}}}"))
                .replace("@HOST:@PORT", &address)
                .replace("@HOST", &host)
                .replace("@PORT", &port);
        }
        // Its volume is new, whatever other data there is.
        secrets.want(password, &Secret::Random, &Facts::default());
        self.connect(&clients, name, &Vec::from_iter(variables), secrets, facts);
        self.add_env_file(secrets);
        if from_package && !hosts.is_empty() {
            self.push(&["provider", &provider, "packages"], "postgresql".into());
        }
        let mut group = Table::new("group", name);
        group.set(
            "provider",
            (!provider.is_empty() && (has_containers || from_package || !hosts.is_empty()))
                .then(|| Value::text(&provider)),
        );
        let keys = if from_package { templates::POSTGRES_OF_PACKAGE } else { container }
            .replace("@NAME", name);
        let common = format!(
            "boot.secret_env.{password} = \"env:{password}\"\nboot.stop_grace = \"2m\"\npolicy.timeouts.cancel = \"3m\"\n"
        );
        let rest = [volume(name, &hosts)]
            .into_iter()
            .chain((!by_name).then(|| Table::new("service", name)));
        facts.took(name, format!("added; it stops for a backup at 03:00 UTC, which `levelhead volume restore {name} --latest --stop` restores"));
        Ok(format!(
            "{}\n\n{}{keys}{common}\n{}",
            self.0.to_string().trim_end(),
            document::render([group]),
            document::render(rest)
        ))
    }

    /// Makes `clients` wait for the group `database`, and gives them its `variables` unless they use another one.
    fn connect(
        &mut self,
        clients: &[String],
        database: &str,
        variables: &[(String, String)],
        secrets: &Secrets<'_>,
        facts: &mut Facts,
    ) {
        let addresses = variables.iter().filter(|(name, _)| meaning::ends_in(name, "url uri host"));
        let is_taken = |name: &str| {
            let is_remote = secrets.known.get(name).is_some_and(|value| {
                meaning::is_other_machine(meaning::Url::parse(value).map_or(value, |url| url.host))
            });
            is_remote
                || clients.iter().any(|group| {
                    self.of_group(group, &["boot", "env", name]).is_some_and(Item::is_str)
                        || self.of_group(group, &["boot", "secret_env", name]).is_some()
                })
        };
        if let Some((name, value)) = addresses.into_iter().find(|(name, _)| is_taken(name)) {
            facts.warn(database, format!("{name} is set already, and stays; once your data is here, use `boot.env.{name} = \"{value}\"`"));
            return;
        }
        for group in clients {
            let template = self.templates_of(&["group", group]).pop();
            let shared = template.filter(|name| {
                self.names("group").iter().all(|other| {
                    clients.contains(other) || !self.templates_of(&["group", other]).contains(name)
                })
            });
            let owner = shared.as_ref().map_or(["group", group], |name| ["template", name]);
            for (name, value) in variables {
                let owner = if self.get(&["group", group, "boot", "env", name]).is_some() {
                    ["group", group]
                } else {
                    owner
                };
                if self.of_group(group, &["boot", "secret_env", name]).is_none() {
                    self.set(&[owner[0], owner[1], "boot", "env", name], value.into());
                }
            }
            if self.get(&["group", group, "after"]).is_some_and(|after| !after.is_table_like()) {
                self.push(&["group", group, "after"], database.into());
            } else {
                self.set(&["group", group, "after", database], "ready".into());
            }
        }
    }

    fn add_env_file(&mut self, secrets: &Secrets<'_>) {
        let is_in_dotenv = secrets.generated.is_empty();
        for file in is_in_dotenv.then_some(".env").into_iter().chain([secrets.file]) {
            let listed = self.get(&["env_file"]).map(Item::to_string).unwrap_or_default();
            if listed.split(['"', '\'']).all(|path| path != file) {
                let entry: [(_, toml_edit::Value); 2] =
                    [("path", file.into()), ("required", false.into())];
                self.push(&["env_file"], InlineTable::from_iter(entry).into());
            }
        }
    }

    /// The groups with the project's code, or else all that are no database.
    fn clients(&self) -> Vec<String> {
        let mut groups = self.names("group");
        groups.retain(|group| self.engine_of(group).is_none());
        let has_code = |group: &String| {
            [["boot", "source"], ["shape", "build"]]
                .iter()
                .any(|key| self.of_group(group, key).is_some())
        };
        if groups.iter().any(has_code) {
            groups.retain(has_code);
        }
        groups
    }

    fn engine_of(&self, group: &str) -> Option<Engine> {
        if let Some(image) = self.of_group(group, &["shape", "image"]) {
            return Engine::named(meaning::image_name(image.as_str()?));
        }
        let command = self.of_group(group, &["boot", "command"])?.to_string();
        let mut programs = command.split([' ', '/', '"', '\'']);
        let has_data = self.of_group(group, &["boot", "volumes"]).is_some()
            || has_word(&command, "data server");
        let server = programs.find(|word| {
            has_data
                && meaning::is_one_of(
                    word,
                    "postgres postgres.sh mariadbd mysqld redis-server valkey-server",
                )
        })?;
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

    fn names(&self, kind: &str) -> Vec<String> {
        let tables = self.get(&[kind]).and_then(Item::as_table_like);
        tables.into_iter().flat_map(TableLike::iter).map(|(name, _)| name.to_owned()).collect()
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
    let host = |index: usize| hosts.get(index).map(|(name, _)| Value::text(name));
    let mut volume = Table::new("volume", name);
    volume.set("host", host(0));
    let backup = Value::fields([
        ("schedule", Some(Value::text("0 3 * * *"))),
        ("stop", Some(Value::Flag(true))),
        ("keep", Some(Value::Number(7))),
        ("host", host(1)),
        ("to", host(1).is_none().then(|| Value::text("backups"))),
    ]);
    volume.set("backup", backup);
    volume
}
