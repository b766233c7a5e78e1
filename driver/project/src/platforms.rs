//! Reads the files of Kamal, Fly and Heroku.

use std::{path::PathBuf, rc::Rc};

use serde_json::Value;

use super::{
    Engine, Facts, Folder, RELEASE, Secret, WEB, env_files,
    meaning::{self, has_word, is_one_of},
};
use crate::yaml::{self, Budget, Content, Node, Origin};

pub const KAMAL: &str = "config/deploy.yml";
pub(crate) const FLY: &str = "fly.toml";
const HEROKU: &str = "app.json";

/// Each file as JSON, or null.
pub struct Platforms {
    kamal: Value,
    fly: Value,
    heroku: Value,
}

impl Platforms {
    pub fn read(folder: &Folder<'_>, facts: &mut Facts) -> Self {
        let [kamal, fly, heroku] = [KAMAL, FLY, HEROKU].map(|file| document(folder, file, facts));
        Self { kamal, fly, heroku }
    }

    pub fn deploys_an_image(&self) -> bool {
        !self.kamal.is_null() || !self.fly.is_null()
    }

    /// A key of Kamal's `builder` or of Fly's `[build]`.
    pub fn of_build(&self, key: &str) -> Option<String> {
        let fly = &self.fly["build"];
        text(&self.kamal["builder"][key])
            .or_else(|| text(&fly[key]))
            .or_else(|| text(&fly[format!("build-{key}")]))
    }

    pub fn add_facts_of_image(&self, facts: &mut Facts) {
        kamal(&self.kamal, facts);
        fly(&self.fly, facts);
        for args in [&self.kamal["builder"]["args"], &self.fly["build"]["args"]] {
            let plain =
                entries(args).filter_map(|(name, value)| Some((name.clone(), text(value)?)));
            facts.build_args.extend(plain.filter(|(name, value)| !meaning::is_secret(name, value)));
        }
    }

    pub fn add_facts_of_heroku(&self, facts: &mut Facts) {
        for addon in items(&self.heroku["addons"])
            .filter_map(|addon| text(addon).or_else(|| text(&addon["plan"])))
        {
            match Engine::named(&addon) {
                Some(engine) => facts.need(HEROKU, engine),
                None => {
                    facts.warn(HEROKU, format!("nothing takes the place of the add-on {addon}"));
                }
            }
        }
        for (name, entry) in entries(&self.heroku["env"]) {
            match text(entry).or_else(|| text(&entry["value"])) {
                _ if entry["generator"] == "secret" => facts.add_secret(name, Secret::Random),
                Some(value) if !value.is_empty() => setting(HEROKU, name, &value, facts),
                _ if entry["required"] == false => facts.add_secret(name, Secret::Optional),
                _ if meaning::for_production(name, "", &facts.domains).is_some() => {
                    setting(HEROKU, name, "", facts);
                }
                _ => facts.add_secret(name, Secret::Required),
            }
        }
        let scripts = &self.heroku["scripts"];
        if let Some(line) = text(&scripts["dokku"]["predeploy"]) {
            facts.add_command(HEROKU, RELEASE, &line);
        }
        if !scripts["postdeploy"].is_null() {
            facts.warn(HEROKU, "`postdeploy` is not run; if the site needs it, run it once with `run web -- COMMAND`");
        }
    }
}

fn kamal(file: &Value, facts: &mut Facts) {
    facts.set_port(KAMAL, port(&file["proxy"]["app_port"]).or(port(&file["healthcheck"]["port"])));
    for (name, accessory) in entries(&file["accessories"]) {
        match text(&accessory["image"]).and_then(|image| Engine::named(meaning::image_name(&image)))
        {
            Some(engine) => facts.need(KAMAL, engine),
            None => facts.warn(
                KAMAL,
                format!("the accessory {name} is left out; add a group with its `shape.image`"),
            ),
        }
    }
    for (role, server) in entries(&file["servers"]) {
        if let Some(line) = text(&server["cmd"]) {
            facts.add_command(
                KAMAL,
                if file["primary_role"] == **role { WEB } else { role },
                &line,
            );
        }
        if !server["env"].is_null() || !server["options"].is_null() {
            facts.warn(KAMAL, format!("the `env` and `options` of the role {role} are left out"));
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
                if !has_word(path, COMPUTED) && !meaning::ends_in(path, "sock") =>
            {
                facts.add_data(KAMAL, path);
            }
            _ => facts.warn(
                KAMAL,
                format!(
                    "the mount {volume} is left out; add it to `boot.volumes` or `boot.mounts`"
                ),
            ),
        }
    }
}

fn fly(file: &Value, facts: &mut Facts) {
    let is_http = |service: &&Value| {
        items(&service["ports"]).any(|entry| matches!(port(&entry["port"]), Some(80 | 443)))
    };
    let service = file
        .get("http_service")
        .or_else(|| items(&file["services"]).min_by_key(|service| !is_http(service)))
        .unwrap_or(&Value::Null);
    facts.set_port(FLY, port(&service["internal_port"]));
    let served = service["processes"][0].as_str().unwrap_or("app");
    for (name, line) in entries(&file["processes"]) {
        if let Some(line) = text(line).filter(|line| !line.is_empty()) {
            facts.add_command(FLY, if name == served { WEB } else { name }, &line);
        }
    }
    if let Some(line) = text(&file["deploy"]["release_command"]) {
        facts.add_command(FLY, RELEASE, &line);
    }
    for path in items(&file["mounts"]).filter_map(|mount| text(&mount["destination"])) {
        facts.add_data(FLY, &path);
    }
    facts.stop_signal = text(&file["kill_signal"]);
    settings(FLY, &file["env"], facts);
    if !file["statics"].is_null() {
        facts.warn(FLY, "`statics` is left out, so the application must serve those files");
    }
    let own: Vec<_> =
        facts.variables.iter().filter(|name| name.starts_with("FLY_")).cloned().collect();
    if !own.is_empty() {
        facts.warn(FLY, format!("the code reads {}, which only Fly provides", own.join(", ")));
    }
}

fn settings(source: &str, table: &Value, facts: &mut Facts) {
    let mut all = env_files::Values::new();
    for (name, value) in entries(table) {
        match text(value) {
            Some(value) => all.extend([(name.clone(), value)]),
            None if value.is_string() => {
                facts.warn(source, format!("{name} is computed by Ruby; set it in `boot.env`"));
            }
            None => {}
        }
    }
    if facts.databases.is_empty() {
        env_files::read_addresses(source, &all, facts);
    }
    for (name, value) in &all {
        setting(source, name, value, facts);
    }
}

fn setting(source: &str, name: &str, value: &str, facts: &mut Facts) {
    if !env_files::read_sample(source, name, value, facts) {
        facts.set_env(source, name, value);
        if has_word(value, "example") {
            facts.warn(source, format!("{name} has a sample value; change it in `boot.env`"));
        }
    }
}

/// A JSON, TOML or YAML file. One that cannot be read gets a warning, and is null.
pub(crate) fn document(folder: &Folder<'_>, file: &str, facts: &mut Facts) -> Value {
    let content = folder.text(file);
    if content.trim().is_empty() {
        return Value::Null;
    }
    let mut unreadable = |why: &dyn std::fmt::Display| {
        facts.warn(file, format!("nothing was taken from it, because it cannot be read: {why}"));
        Value::Null
    };
    let ending = file.rsplit('.').next().unwrap_or_default();
    if is_one_of(ending, "json") {
        serde_json::from_str(&content).unwrap_or_else(|error| unreadable(&error))
    } else if is_one_of(ending, "toml") {
        toml::from_str(&content).unwrap_or_else(|error| unreadable(&error.message()))
    } else {
        let origin =
            Rc::new(Origin { path: file.into(), base: PathBuf::new(), env_files: Vec::new() });
        match yaml::parse(&without_ruby(&content), &origin, &mut Budget::default()) {
            Ok(documents) => documents.first().map(json).unwrap_or_default(),
            Err(error) => unreadable(&error),
        }
    }
}

/// Takes the place of a value that ERB would compute.
const COMPUTED: &str = "ComputedByRuby";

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
        Content::Map(entries) => {
            entries.iter().map(|entry| (entry.key.clone(), json(entry))).collect()
        }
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
    value
        .as_array()
        .map_or(std::slice::from_ref(value), Vec::as_slice)
        .iter()
        .filter(|item| !item.is_null())
}
