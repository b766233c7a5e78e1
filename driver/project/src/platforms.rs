//! Reads the files of Kamal, Fly and Heroku, and lists the keys that it does not use.

use std::rc::Rc;

use serde_json::Value;

use crate::{
    Basis::{Declared, Guessed},
    Engine, Facts, Folder, RELEASE, Secret, WEB, env_files, meaning,
    yaml::{self, Budget, Content, Node, Origin},
};

pub const KAMAL: &str = "config/deploy.yml";
const FLY: &str = "fly.toml";
const HEROKU: &str = "app.json";

/// The keys of each file that are read, or that only describe the project. `*` stands for any name.
const KAMAL_KEYS: &str = "service image primary_role volumes env proxy.app_port healthcheck.port servers.*.cmd accessories.*.image builder.dockerfile builder.target builder.args";
const FLY_KEYS: &str = "app env processes kill_signal mounts services http_service.internal_port http_service.processes deploy.release_command build.dockerfile build.build-target build.args";
const HEROKU_KEYS: &str =
    "name description keywords logo website repository addons env scripts.dokku.predeploy";
/// Takes the place of a value that ERB would compute.
const COMPUTED: &str = "ComputedByRuby";

/// The files that deploy an image, each as JSON or null.
pub struct Platforms {
    kamal: Value,
    fly: Value,
}

impl Platforms {
    pub fn read(folder: &Folder, facts: &mut Facts) -> Self {
        Self { kamal: document(folder, KAMAL, facts), fly: document(folder, FLY, facts) }
    }

    pub fn exists(&self) -> bool {
        !self.kamal.is_null() || !self.fly.is_null()
    }

    /// A key of Kamal's `builder` or of Fly's `[build]`.
    pub fn of_build(&self, key: &str) -> Option<String> {
        let fly = &self.fly["build"];
        let places = [&self.kamal["builder"][key], &fly[key], &fly[format!("build-{key}")]];
        places.into_iter().find_map(text)
    }

    pub fn add_facts(&self, facts: &mut Facts) {
        kamal(&self.kamal, facts);
        fly(&self.fly, facts);
        for (name, value) in
            entries(&self.kamal["builder"]["args"]).chain(entries(&self.fly["build"]["args"]))
        {
            let plain = text(value).filter(|value| !meaning::is_secret(name, value));
            facts.build_args.extend(plain.map(|value| (name.clone(), value)));
        }
    }
}

pub fn heroku(folder: &Folder, facts: &mut Facts) {
    let file = &document(folder, HEROKU, facts);
    for addon in items(&file["addons"]).filter_map(|addon| text(addon).or(text(&addon["plan"]))) {
        database(HEROKU, &addon, facts);
    }

    for (name, entry) in entries(&file["env"]) {
        let value = text(entry).or(text(&entry["value"])).unwrap_or_default();
        if entry["generator"] == "secret" {
            facts.add_secret(name, Secret::Random);
        } else if entry["required"] == false
            && (value.is_empty() || meaning::is_secret(name, &value))
        {
            facts.add_secret(name, Secret::Optional);
        } else if value.is_empty() && meaning::for_production(name, "", &facts.domains).is_none() {
            facts.add_secret(name, Secret::Required);
        } else {
            setting(HEROKU, name, &value, facts);
        }
    }

    if let Some(line) = text(&file["scripts"]["dokku"]["predeploy"]) {
        facts.add_command(Declared(HEROKU), RELEASE, &line);
    }
    report(HEROKU, file, HEROKU_KEYS, facts);
}

fn kamal(file: &Value, facts: &mut Facts) {
    let basis = Declared(KAMAL);
    facts.set_port(basis, port(&file["proxy"]["app_port"]).or(port(&file["healthcheck"]["port"])));
    for image in
        entries(&file["accessories"]).filter_map(|(_, accessory)| text(&accessory["image"]))
    {
        database(KAMAL, meaning::base_name(&image), facts);
    }
    for (role, server) in entries(&file["servers"]) {
        if let Some(line) = text(&server["cmd"]) {
            facts.add_command(
                basis,
                if file["primary_role"] == **role { WEB } else { role },
                &line,
            );
        }
    }

    let env = &file["env"];
    settings(KAMAL, env.get("clear").unwrap_or(env), facts);
    for name in items(&env["secret"]).filter_map(text) {
        facts.add_secret(name.split(':').next().unwrap_or_default(), Secret::Required);
    }

    for volume in items(&file["volumes"]).filter_map(Value::as_str) {
        match volume.split(':').collect::<Vec<_>>()[..] {
            [_, path] | [_, path, "rw" | "z" | "Z"]
                if !meaning::ends_in(path, "sock") && !path.contains(COMPUTED) =>
            {
                facts.add_data(basis, path);
            }
            _ => facts.warn(
                KAMAL,
                format!(
                    "the mount {volume} is left out; add it to `boot.volumes` or `boot.mounts`"
                ),
            ),
        }
    }
    report(KAMAL, file, KAMAL_KEYS, facts);
}

fn fly(file: &Value, facts: &mut Facts) {
    let basis = Declared(FLY);
    let is_http = |entry: &Value| matches!(port(&entry["port"]), Some(80 | 443));
    let service =
        items(&file["services"]).min_by_key(|service| !items(&service["ports"]).any(is_http));
    let service =
        service.filter(|_| file["http_service"].is_null()).unwrap_or(&file["http_service"]);
    facts.set_port(basis, port(&service["internal_port"]));

    let served = service["processes"][0].as_str().unwrap_or("app");
    for (name, line) in entries(&file["processes"]) {
        if let Some(line) = text(line).filter(|line| !line.is_empty()) {
            facts.add_command(basis, if name == served { WEB } else { name }, &line);
        }
    }
    if let Some(line) = text(&file["deploy"]["release_command"]) {
        facts.add_command(basis, RELEASE, &line);
    }

    for path in items(&file["mounts"]).filter_map(|mount| text(&mount["destination"])) {
        facts.add_data(basis, &path);
    }
    facts.stop_signal = text(&file["kill_signal"]);
    settings(FLY, &file["env"], facts);
    report(FLY, file, FLY_KEYS, facts);
}

/// Reads the name of an add-on, or of an accessory's image.
fn database(file: &str, name: &str, facts: &mut Facts) {
    match Engine::named(name) {
        Some(engine) => facts.need(Declared(file), engine),
        None => facts.warn(file, format!("{name} is left out; if the site needs it, add a group")),
    }
}

fn settings(file: &str, table: &Value, facts: &mut Facts) {
    for (name, value) in entries(table).filter(|(_, value)| !value.is_array() && !value.is_object())
    {
        match text(value) {
            Some(value) => setting(file, name, &value, facts),
            None => facts.warn(file, format!("{name} is computed by Ruby; set it in `boot.env`")),
        }
    }
}

fn setting(file: &str, name: &str, value: &str, facts: &mut Facts) {
    if env_files::read_variable(Declared(file), name, value, facts) {
        return;
    }
    let is_foreign =
        meaning::names_outside_resource(name, value) || meaning::has_word(value, "example");
    match meaning::own_address(name, value, &facts.domains).filter(|_| value.contains('.')) {
        Some(own) => facts.set_env(Guessed(file), name, &own),
        None if is_foreign => facts.warn(file, format!("{name} is left out, because it may name something of the project's author; set your own in `boot.env`")),
        None => facts.set_env(Declared(file), name, value),
    }
}

fn report(file: &str, document: &Value, used: &str, facts: &mut Facts) {
    facts.read_files.push(file.to_owned());
    let used: Vec<Vec<_>> = used.split(' ').map(|path| path.split('.').collect()).collect();
    let keys = unused(document, &used.iter().map(Vec::as_slice).collect::<Vec<_>>());
    if !keys.is_empty() {
        facts.took(file, format!("did not use the keys {}", keys.join(" ")));
    }
}

/// The dotted keys of `table` that are on none of the paths `used`.
fn unused(table: &Value, used: &[&[&str]]) -> Vec<String> {
    let mut keys = Vec::new();
    for (key, value) in entries(table) {
        let matching = used.iter().filter(|path| path[0] == key || path[0] == "*");
        let below: Vec<_> = matching.map(|path| &path[1..]).collect();
        if below.is_empty() {
            keys.push(key.clone());
        } else if below.iter().all(|rest| !rest.is_empty()) {
            keys.extend(unused(value, &below).iter().map(|inner| format!("{key}.{inner}")));
        }
    }
    keys
}

/// A JSON, TOML or YAML file. One that cannot be read gets a warning, and is null.
pub(crate) fn document(folder: &Folder, file: &str, facts: &mut Facts) -> Value {
    let content = folder.text(file);
    let mut unreadable = |why: &dyn std::fmt::Display| {
        facts.warn(file, format!("nothing was taken from it, because it cannot be read: {why}"));
        Value::Null
    };
    match file.rsplit('.').next().unwrap_or_default() {
        _ if content.trim().is_empty() => Value::Null,
        "json" => serde_json::from_str(&content).unwrap_or_else(|error| unreadable(&error)),
        "toml" => toml::from_str(&content).unwrap_or_else(|error| unreadable(&error.message())),
        _ => {
            let origin = Origin { path: file.into(), ..Origin::default() };
            match yaml::parse(&without_ruby(&content), &Rc::new(origin), &mut Budget::default()) {
                Ok(documents) => documents.first().map(json).unwrap_or_default(),
                Err(error) => unreadable(&error),
            }
        }
    }
}

fn without_ruby(content: &str) -> String {
    let mut parts = content.split("<%");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for (code, rest) in parts.map(|part| part.split_once("%>").unwrap_or(("", part))) {
        plain.extend([if code.starts_with('=') { COMPUTED } else { "" }, rest]);
    }
    plain
}

fn json(node: &Node) -> Value {
    match &node.content {
        Content::Null => Value::Null,
        Content::Text(text) => text.as_str().into(),
        Content::List(items) => items.iter().map(json).collect(),
        Content::Map(all) => all.iter().map(|entry| (entry.key.clone(), json(entry))).collect(),
    }
}

pub(crate) fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => (!text.contains(COMPUTED)).then(|| text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

fn port(value: &Value) -> Option<u16> {
    meaning::leading_port(&text(value)?)
}

pub(crate) fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// A single value counts as a list of one.
fn items(value: &Value) -> impl Iterator<Item = &Value> {
    let all = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    all.iter().filter(|item| !item.is_null())
}
