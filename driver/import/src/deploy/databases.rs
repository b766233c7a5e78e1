//! Adds the groups of databases to the text of a cluster file, and tells its other groups about them.

use driver_project::{
    Choices, Engine, Facts, Folder, Secret,
    env_files::{Values, is_database_file},
    frameworks, meaning,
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
const CODE: &str = "boot.source shape.build";

/// The existing file `text` with the databases `with`. `secrets_file` gets their passwords.
pub fn add_databases(
    text: &str,
    folder: &Folder,
    with: &[Engine],
    secrets_file: &str,
) -> Result<Imported> {
    let choices = Choices { with: with.to_vec(), ..Choices::default() };
    let mut read = Facts::new(folder, &[], &choices, secrets_file);
    frameworks::read(folder, None, "", &mut read);

    // The file has all else that the project says.
    let facts = &mut Facts::new(folder, &[], &choices, secrets_file);
    let mut files = read.data.iter().chain(read.sqlite.values().map(|(_, file)| file));
    if let Some(file) = files.find(|path| facts.has_server() && is_database_file(path)) {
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

        let is_asked_for = facts.choices.with.contains(&engine);
        let present = file.groups().find(|group| file.engine_of(group) == Some(engine));
        if let Some(group) = present
            && !(is_asked_for && file.is_left_behind(engine))
        {
            if is_asked_for {
                facts.took(group, format!("it is {} already, so none was added", engine.name()));
            }
            continue;
        }

        // The old group and its volume must stay until the data is copied.
        let mut name = engine.name().to_owned();
        if present.is_some() && file.table_named(&name).is_some() {
            name.push('2');
        }
        if let Some(kind) = file.table_named(&name) {
            let message =
                format!("the file has a {kind} `{name}`, whose data would not know a new password");
            let hint = "rename or remove it, and repeat the command";
            return Err(ImportError::hinted(message, hint));
        }

        imported.text = file.clone().with(engine, &name, present, facts);
    }
    Ok(imported)
}

#[derive(Clone)]
struct File(DocumentMut);

impl File {
    /// Adds the group `name`. If it is to succeed the group `old`, the clients stay with that one.
    fn with(mut self, engine: Engine, name: &str, old: Option<&str>, facts: &mut Facts) -> String {
        let (port, password, container) = templates::of(engine);
        let clients = self.clients();
        let provider = clients.first().and_then(|group| self.text_of(group, "provider"));
        let provider = provider.unwrap_or_default().to_owned();
        let hosts = self.hosts(&provider);
        let containers =
            clients.iter().filter(|it| self.has_any(it, "shape.image shape.build")).count();
        // PostgreSQL refuses to run as root.
        let is_root = match hosts.first() {
            Some((_, address)) => address.starts_with("root@"),
            None => rustix::process::geteuid().is_root(),
        };
        let from_package = engine == Engine::Postgres && containers == 0 && !is_root;

        // Names resolve among the containers of one host.
        let first = hosts.first().map(|(host, _)| host.as_str());
        let host_of = |group| self.text_of(group, "placement.require.host");
        let is_together = hosts.len() == 1 || clients.iter().all(|group| host_of(group) == first);
        let has_names = self.get(&["provider", &provider, "service_names"]).and_then(Item::as_bool);
        let by_name = has_names == Some(true) && containers == clients.len() && is_together;
        let through = |key: &str| format!("{{service:{name}{key}}}");
        let direct = [format!("{name}:{port}"), name.to_owned(), port.to_string()];
        let address = if by_name { direct } else { ["", ".host", ".port"].map(through) };
        let variables =
            templates::client_variables(engine, facts, &address, &format!("${{{password}}}"));
        match old {
            Some(old) => facts.warn(name, format!("it starts empty, so the clients still use `{old}`; copy the data, and then give them the address {}", address[0])),
            None => self.connect(&clients, name, &variables, facts),
        }

        facts.add_secret(password, Secret::New);
        if facts.known.contains_key(password) {
            self.add_env_file(".env");
        }
        self.add_env_file(&facts.secrets_file);
        if from_package && !hosts.is_empty() {
            self.push(&["provider", &provider, "packages"], "postgresql".into());
        }
        facts.took(name, format!("added; it stops for a backup at 03:00 UTC, which `levelhead volume restore {name} --latest --stop` restores"));

        let keys = if self.is_kubernetes(&provider) {
            templates::for_pods(engine)
        } else if from_package {
            templates::POSTGRES_OF_PACKAGE.to_owned()
        } else {
            container.to_owned()
        };
        let mount = |volume: &str| format!("boot.volumes = [\"{volume}");
        let keys = keys.replace(&mount(engine.name()), &mount(name));

        let is_beside =
            !provider.is_empty() && (containers > 0 || from_package || !hosts.is_empty());
        let mut group = Table::new("group", name).with("provider", is_beside.then_some(provider));
        group.add_lines(&keys);
        group.set(&format!("boot.secret_env.{password}"), format!("env:{password}"));
        group.add_lines("boot.stop_grace = \"2m\"\npolicy.timeouts.cancel = \"3m\"");
        let service = (!by_name).then(|| Table::new("service", name));
        let tables = document::render([group, volume(name, &hosts)].into_iter().chain(service));
        format!("{}\n\n{tables}", self.0.to_string().trim_end())
    }

    /// Makes `clients` wait for the group `database`, and gives them its `variables` unless they use another one.
    fn connect(&mut self, clients: &[String], database: &str, all: &Values, facts: &mut Facts) {
        for (name, value) in all.iter().filter(|(name, _)| meaning::ends_in(name, "url uri host")) {
            let own = facts.known.get(name).map_or("", |address| meaning::host(address));
            let keys = format!("boot.env.{name} boot.secret_env.{name}");
            if meaning::is_other_machine(own) || clients.iter().any(|it| self.has_any(it, &keys)) {
                return facts.warn(database, format!("{name} is set already, and stays; once your data is here, use `boot.env.{name} = \"{value}\"`"));
            }
        }

        for group in clients {
            // All groups of a template with the code are clients.
            let template = self.templates_of(["group", group]).pop().unwrap_or_default();
            let has_code =
                CODE.split(' ').any(|key| self.at(["template", &template], key).is_some());
            for (name, value) in all {
                let is_shared =
                    has_code && self.get(&["group", group, "boot", "env", name]).is_none();
                let [kind, owner] =
                    if is_shared { ["template", &template] } else { ["group", group] };
                if !self.has_any(group, &format!("boot.secret_env.{name}")) {
                    self.set(&[kind, owner, "boot", "env", name], value.into());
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
            let entry = [("path", toml_edit::Value::from(file)), ("required", false.into())];
            self.push(&["env_file"], InlineTable::from_iter(entry).into());
        }
    }

    /// The groups with the project's code, or else all that are no database.
    fn clients(&self) -> Vec<String> {
        let others = || self.groups().filter(|group| self.engine_of(group).is_none());
        let any_has_code = others().any(|group| self.has_any(group, CODE));
        others().filter(|it| !any_has_code || self.has_any(it, CODE)).map(str::to_owned).collect()
    }

    /// True if the clients have moved to Kubernetes, and no group of `engine` has.
    fn is_left_behind(&self, engine: Engine) -> bool {
        let has_pods = |group: &str| {
            self.text_of(group, "provider").is_some_and(|provider| self.is_kubernetes(provider))
        };
        let mut databases = self.groups().filter(|group| self.engine_of(group) == Some(engine));
        self.clients().first().is_some_and(|client| has_pods(client)) && !databases.any(has_pods)
    }

    fn is_kubernetes(&self, provider: &str) -> bool {
        self.get(&["provider", provider, "kind"]).and_then(Item::as_str) == Some("kubernetes")
    }

    /// The kind of a table that a new database `name` would clash with.
    fn table_named(&self, name: &str) -> Option<&'static str> {
        ["group", "volume", "service"].into_iter().find(|kind| self.get(&[kind, name]).is_some())
    }

    /// A group without an image, such as `postgres` from a package, is judged by its name.
    fn engine_of(&self, group: &str) -> Option<Engine> {
        match self.text_of(group, "shape.image") {
            Some(image) => Engine::named(meaning::base_name(image)),
            None => Engine::named(group).filter(|engine| engine.name() == group),
        }
    }

    /// True if the group has one of the space-separated dotted `keys`.
    fn has_any(&self, group: &str, keys: &str) -> bool {
        keys.split(' ').any(|key| self.of_group(group, key).is_some())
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

    /// A dotted key of the group or template `owner` itself.
    fn at(&self, owner: [&str; 2], key: &str) -> Option<&Item> {
        key.split('.').try_fold(self.get(&owner)?, |item, key| item.get(key))
    }

    fn groups(&self) -> impl Iterator<Item = &str> {
        let tables = self.get(&["group"]).and_then(Item::as_table_like);
        tables.into_iter().flat_map(TableLike::iter).map(|(name, _)| name)
    }

    fn text_of(&self, group: &str, key: &str) -> Option<&str> {
        self.of_group(group, key)?.as_str()
    }

    fn templates_of(&self, owner: [&str; 2]) -> Vec<String> {
        let Some(extends) = self.at(owner, "extends") else { return Vec::new() };
        let listed = extends.as_array().into_iter().flatten().filter_map(toml_edit::Value::as_str);
        listed.chain(extends.as_str()).map(str::to_owned).collect()
    }

    /// A dotted key of a group, or of its templates.
    fn of_group(&self, group: &str, key: &str) -> Option<&Item> {
        let mut found = self.at(["group", group], key);
        let mut templates = self.templates_of(["group", group]);
        for _ in 0..CHAIN_MAX {
            let Some(name) = templates.pop() else { break };
            found = found.or(self.at(["template", &name], key));
            templates.extend(self.templates_of(["template", &name]));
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
