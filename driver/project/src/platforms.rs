//! Reads the files of Kamal, Fly and Heroku, and lists the keys that it does not use.
//!
//! These files belong to other tools, so a value of the wrong type counts as missing.

use std::{fmt::Display, rc::Rc};

use serde_json::Value;

use crate::{
    Basis::{Declared, Guessed},
    Engine, Facts, Folder, RELEASE, Secret, WEB, env_files,
    meaning::{self, is_one_of},
    yaml::{self, Node, Origin},
};

pub const KAMAL: &str = "config/deploy.yml";
const FLY: &str = "fly.toml";
const HEROKU: &str = "app.json";

/// The keys at the top of these files that only describe the project.
const DESCRIPTIONS: &str = "service image app name description keywords logo website repository";
/// Takes the place of a value that ERB would compute.
const COMPUTED: &str = "ComputedByRuby";

/// The files that deploy an image. One that is missing is null.
pub struct Platforms {
    kamal: Node,
    fly: Node,
}

impl Platforms {
    pub fn read(folder: &Folder, facts: &mut Facts) -> Self {
        Self { kamal: tree(folder, KAMAL, facts), fly: tree(folder, FLY, facts) }
    }

    pub fn exists(&self) -> bool {
        self.kamal.is_map() || self.fly.is_map()
    }

    pub fn dockerfile(&self) -> Option<&str> {
        text(&self.kamal, "builder.dockerfile").or(text(&self.fly, "build.dockerfile"))
    }

    pub fn target(&self) -> Option<&str> {
        text(&self.kamal, "builder.target").or(text(&self.fly, "build.build-target"))
    }

    pub fn add_facts(&self, facts: &mut Facts) {
        kamal(&self.kamal, facts);
        fly(&self.fly, facts);
        for entry in all(&self.kamal, "builder.args").iter().chain(all(&self.fly, "build.args")) {
            let plain = text(entry, "").filter(|value| !meaning::is_secret(&entry.key, value));
            facts.build_args.extend(plain.map(|value| (entry.key.clone(), value.to_owned())));
        }
    }

    /// Names the keys that nothing has read.
    pub fn report(&self, facts: &mut Facts) {
        report(KAMAL, &self.kamal, facts);
        report(FLY, &self.fly, facts);
    }
}

pub fn heroku(folder: &Folder, facts: &mut Facts) {
    let file = &tree(folder, HEROKU, facts);
    // A Compose file lists its own databases, and may use SQLite where Heroku cannot.
    let addons = if facts.is_stack { &[] } else { all(file, "addons") };
    for addon in addons.iter().filter_map(|addon| text(addon.or_entry("plan"), "")) {
        database(HEROKU, addon, facts);
    }

    for entry in all(file, "env") {
        let name = &entry.key;
        let value = text(entry, "").or(text(entry, "value")).unwrap_or_default();
        let is_optional = entry.text_at(&["required"]) == "false";
        entry.accept();
        if entry.text_at(&["generator"]) == "secret" {
            facts.add_secret(name, Secret::Random);
        } else if is_optional && (value.is_empty() || meaning::is_secret(name, value)) {
            facts.add_secret(name, Secret::Optional);
        } else if value.is_empty() && meaning::for_production(name, "", &facts.domains).is_none() {
            facts.add_secret(name, Secret::Required);
        } else {
            setting(HEROKU, name, value, facts);
        }
    }

    if let Some(line) = text(file, "scripts.dokku.predeploy") {
        facts.add_command(Declared(HEROKU), RELEASE, line);
    }
    report(HEROKU, file, facts);
}

fn kamal(file: &Node, facts: &mut Facts) {
    let basis = Declared(KAMAL);
    let port = text(file, "proxy.app_port").or(text(file, "healthcheck.port"));
    facts.set_port(basis, port.and_then(meaning::leading_port));
    for image in all(file, "accessories").iter().filter_map(|accessory| text(accessory, "image")) {
        database(KAMAL, meaning::base_name(image), facts);
    }
    let primary = text(file, "primary_role").unwrap_or(WEB);
    for role in all(file, "servers") {
        if let Some(line) = text(role, "cmd") {
            facts.add_command(basis, if role.key == primary { WEB } else { &role.key }, line);
        }
    }

    for entry in all(file, "env").iter().chain(all(file, "env.clear")).filter(|it| it.is_text()) {
        setting(KAMAL, &entry.key, entry.text(), facts);
    }
    for name in all(file, "env.secret").iter().filter_map(|name| text(name, "")) {
        facts.add_secret(name.split(':').next().unwrap_or_default(), Secret::Required);
    }

    for volume in all(file, "volumes").iter().map(Node::text) {
        let path = volume.split(':').nth(1).unwrap_or_default();
        if path.is_empty() || meaning::ends_in(volume, "sock ro") || path.contains(COMPUTED) {
            facts.warn(KAMAL, format!("the mount {volume} is left out; if the site needs it, add it to `boot.volumes` or `boot.mounts`"));
        } else {
            facts.add_data(basis, path);
        }
    }
}

fn fly(file: &Node, facts: &mut Facts) {
    let basis = Declared(FLY);
    let is_http = |entry: &Node| is_one_of(entry.text_at(&["port"]), "80 443");
    let listed =
        all(file, "services").iter().min_by_key(|it| !it.children_of("ports").iter().any(is_http));
    let service = file.get("http_service").or(listed).unwrap_or(file);
    facts.set_port(basis, text(service, "internal_port").and_then(meaning::leading_port));

    let served =
        service.one_or_more("processes").first().and_then(|it| text(it, "")).unwrap_or("app");
    for process in all(file, "processes").iter().filter(|process| !process.text().is_empty()) {
        let name = if process.key == served { WEB } else { &process.key };
        facts.add_command(basis, name, process.text());
    }
    if let Some(line) = text(file, "deploy.release_command") {
        facts.add_command(basis, RELEASE, line);
    }

    // `mounts` is one table, or a list of them.
    for mount in all(file, "mounts").iter().chain(file.get("mounts")).inspect(|it| it.accept()) {
        facts.add_data(basis, mount.text_at(&["destination"]));
    }
    facts.stop_signal = text(file, "kill_signal").map(str::to_owned);
    for entry in all(file, "env") {
        setting(FLY, &entry.key, entry.text(), facts);
    }
}

/// Reads the name of an add-on, or of an accessory's image.
fn database(file: &str, name: &str, facts: &mut Facts) {
    match Engine::named(name) {
        Some(engine) => facts.need(Declared(file), engine),
        None => facts.warn(file, format!("{name} is left out; if the site needs it, add a group")),
    }
}

fn setting(file: &str, name: &str, value: &str, facts: &mut Facts) {
    if value.contains(COMPUTED) {
        return facts.warn(file, format!("{name} is computed by Ruby; set it in `boot.env`"));
    }
    let is_sample = meaning::has_word(name, "heroku") || meaning::has_word(value, "example");
    let is_foreign = is_sample || meaning::names_outside_resource(name, value);
    match meaning::own_address(name, value, &facts.domains).filter(|_| value.contains('.')) {
        _ if env_files::read_variable(Declared(file), name, value, facts) => {}
        Some(own) => facts.set_env(Guessed(file), name, &own),
        None if is_foreign => facts.warn(file, format!("{name} is left out, because it may name something of the project's author; set your own in `boot.env`")),
        None => facts.set_env(Declared(file), name, value),
    }
}

fn report(file: &str, root: &Node, facts: &mut Facts) {
    facts.read_files.push(file.to_owned());
    let mut keys = unused(root);
    keys.retain(|key| !is_one_of(key, DESCRIPTIONS));
    if !keys.is_empty() {
        facts.took(file, format!("did not use the keys {}", keys.join(" ")));
    }
}

/// The dotted keys in `node` that were not read.
fn unused(node: &Node) -> Vec<String> {
    let mut keys = Vec::new();
    for entry in node.children().iter().filter(|entry| !entry.key.is_empty()) {
        if entry.is_used() {
            keys.extend(unused(entry).iter().map(|inner| format!("{}.{inner}", entry.key)));
        } else {
            keys.push(entry.key.clone());
        }
    }
    keys
}

/// A JSON or TOML file. One that cannot be read gets a warning, and is null.
pub(crate) fn document(folder: &Folder, file: &str, facts: &mut Facts) -> Value {
    let content = folder.text(file);
    match meaning::ends_in(file, "toml") {
        _ if content.trim().is_empty() => Value::Null,
        true => toml::from_str(&content).unwrap_or_else(|it| unreadable(file, it.message(), facts)),
        false => content.parse().unwrap_or_else(|error| unreadable(file, error, facts)),
    }
}

/// The same, or YAML with ERB, as a tree that records which keys are read. JSON is YAML too.
fn tree(folder: &Folder, file: &str, facts: &mut Facts) -> Node {
    let json = (file != KAMAL).then(|| document(folder, file, facts).to_string());
    let text = json.unwrap_or_else(|| without_ruby(&folder.text(file)));
    let origin = Rc::new(Origin { path: file.into(), ..Origin::default() });
    let documents = yaml::parse(&text, &origin);
    documents.unwrap_or_else(|error| unreadable(file, error, facts)).pop().unwrap_or_default()
}

fn unreadable<T: Default>(file: &str, why: impl Display, facts: &mut Facts) -> T {
    facts.warn(file, format!("nothing was taken from it, because it cannot be read: {why}"));
    T::default()
}

fn without_ruby(content: &str) -> String {
    let mut parts = content.split("<%");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for (code, rest) in parts.map(|part| part.split_once("%>").unwrap_or(("", part))) {
        plain.extend([if code.starts_with('=') { COMPUTED } else { "" }, rest]);
    }
    plain
}

fn at<'a>(node: &'a Node, dotted_path: &str) -> Option<&'a Node> {
    node.get_at(&dotted_path.split_terminator('.').collect::<Vec<_>>())
}

/// The text at a dotted path, unless it is empty or computed.
fn text<'a>(node: &'a Node, path: &str) -> Option<&'a str> {
    Some(at(node, path)?.text()).filter(|text| !text.is_empty() && !text.contains(COMPUTED))
}

/// The items or entries at a dotted path.
fn all<'a>(node: &'a Node, path: &str) -> &'a [Node] {
    at(node, path).map_or(&[], |found| found.as_map().children())
}
