//! Gathers the values that must not appear in a bundle, from every place that may have one.
//!
//! Sources that cannot be read are skipped. A driver redacts the secrets that it reads before it
//! logs or journals anything, so this search is a second line of defence.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use driver_client::Offline;
use executor_secret::{
    Secrets,
    credential::{has_token, is_credential_variable, values},
    variables::Variables,
};
use executor_util::placeholder;
use reconciler_core::{
    desired::SecretRef,
    redact::{MARK, arguments},
};
use serde_json::Value;

use super::{run::Run, scrub::is_private_table};

/// A lower-case word up to this length, such as `production`, is not taken for a secret.
const WORD_LEN_MAX: usize = 12;
/// Shorter strings in the agents' credentials are identifiers.
const KEY_LEN_MIN: usize = 40;

#[derive(Default)]
struct Search {
    credentials: BTreeSet<String>,
    /// The values of variables and headers whose names do not suggest a credential.
    settings: BTreeSet<String>,
    /// The keys of the file. A setting that is just the name of a group is no secret.
    names: BTreeSet<String>,
    references: BTreeSet<SecretRef>,
    env_files: BTreeSet<PathBuf>,
}

/// Returns a redactor that knows the run's secrets. `rendered` is the file with its inputs filled
/// in, and `rows` are those of the journal.
pub(super) fn gather<'a>(
    run: &Run<'_>,
    rendered: Option<&Value>,
    rows: impl Iterator<Item = &'a Value>,
) -> Secrets {
    let (mut search, inputs) = (Search::default(), &run.config.inputs);
    search.names.extend(run.config.identity.iter().map(|(name, _)| name.to_string()));
    let applied = run.config.applied();
    let shape = applied.and_then(|shape| serde_json::to_value(shape).ok());
    for document in rendered.into_iter().chain(&shape) {
        search.document("", document);
    }
    let files = inputs.overlays.iter().map(PathBuf::as_path).chain([run.file]);
    files.filter_map(read).for_each(|text| search.toml(&text));
    rows.for_each(|row| search.private_tables(row));
    for (name, value) in applied.iter().flat_map(|shape| &shape.origin().inputs.variables) {
        search.setting(name, value);
    }
    Variables::of_process().for_each(|(name, value)| search.literal(&name, &value));
    let named = std::mem::take(&mut search.env_files).into_iter();
    for file in named.map(|it| run.base_dir().join(it)).chain(inputs.env_files.iter().cloned()) {
        search.env_file(&file);
    }
    search.own_keys(run);

    let secrets = tui_session::remote_command::secrets(run.base_dir());
    if let Ok(offline) = Offline::open(&run.paths) {
        offline.expect_secrets(&secrets);
    }
    let referenced = search.references.iter().filter_map(|it| secrets.credential(it).ok());
    // A secret may be a URL, whose password can appear alone.
    for value in referenced.collect::<Vec<_>>() {
        search.literal("", &value);
    }
    let settings = search.settings.difference(&search.names);
    secrets.redact_also(search.credentials.iter().chain(settings).cloned());
    secrets
}

fn read(path: &Path) -> Option<String> {
    driver_config::read(path).ok().map(|source| source.text)
}

impl Search {
    /// Notes a reference to a secret, or a literal credential.
    fn credential(&mut self, name: &str, value: &str) {
        if let Ok(reference) = value.parse::<SecretRef>() {
            // Any text may start with `cmd:`, so only the commands of the applied shape are run.
            if reference.command().is_some() {
                return self.literal(name, value);
            }
            self.references.insert(reference);
        } else {
            self.literal(name, value);
        }
    }

    /// Notes `value` if it or its name looks like a credential, and any credential inside it.
    fn literal(&mut self, name: &str, value: &str) {
        if (is_credential_variable(name, value) || has_token(value)) && value != MARK {
            self.credentials.insert(value.to_owned());
        }
        self.credentials.extend(values(value, &mut ["", ""]).into_iter().map(str::to_owned));
    }

    /// Notes the value of a variable, unless it is a plain word, a number or a template.
    fn setting(&mut self, name: &str, value: &str) {
        self.literal(name, value);
        let is_word = value.len() <= WORD_LEN_MAX && value.bytes().all(|b| b.is_ascii_lowercase());
        let is_number = value.bytes().all(|b| b.is_ascii_digit() || matches!(b, b'.' | b':'));
        let is_template = value.contains("${") || placeholder::find(value).next().is_some();
        if !is_word && !is_number && !is_template && value != MARK {
            self.settings.insert(value.to_owned());
        }
    }

    /// Searches a cluster file. One with a syntax error is read line by line.
    fn toml(&mut self, text: &str) {
        if let Ok(document) = toml::from_str::<Value>(text) {
            return self.document("", &document);
        }
        let mut heading = "";
        for line in text.lines().map(str::trim) {
            if line.starts_with('[') {
                heading = line;
            } else if let Ok(document) = toml::from_str::<Value>(&format!("{heading}\n{line}")) {
                self.document("", &document);
            } else {
                self.assignment(line);
            }
        }
    }

    /// Searches `value`, which has the key `name` in a cluster file or a shape.
    fn document(&mut self, name: &str, value: &Value) {
        match value {
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
            Value::String(text) if name == "env_file" => {
                self.env_files.extend([PathBuf::from(text)]);
            }
            Value::String(text) if is_private_table(name) => self.assignment(text),
            Value::String(text) => self.credential(name, text),
            Value::Array(items) => {
                let (words, mut before) = (items.iter().filter_map(Value::as_str), ["", ""]);
                for (word, shown) in words.clone().zip(arguments(words)) {
                    let hidden = (shown == MARK && word != MARK).then_some(word);
                    let found = values(word, &mut before).into_iter().chain(hidden);
                    self.credentials.extend(found.map(str::to_owned));
                }
                for item in items {
                    self.document(name, item);
                }
            }
            Value::Object(fields) => {
                for (key, member) in fields {
                    self.names.insert(key.clone());
                    match member.as_str() {
                        // A value of `secret_env` that is no reference was pasted by mistake.
                        Some(text) if name == "secret_env" => self.credential("secret", text),
                        Some(path) if name == "env_file" => {
                            self.env_files.extend([PathBuf::from(path)]);
                        }
                        Some(text) if is_private_table(name) => self.setting(key, text),
                        Some(_) | None => self.document(key, member),
                    }
                }
            }
        }
    }

    /// Searches the variables and headers in a row of the journal, which may be of an old revision.
    fn private_tables(&mut self, value: &Value) {
        value.as_array().into_iter().flatten().for_each(|item| self.private_tables(item));
        for (name, member) in value.as_object().into_iter().flatten() {
            if is_private_table(name) {
                self.document(name, member);
            } else {
                self.private_tables(member);
            }
        }
    }

    /// Searches an env file. A malformed one is read line by line.
    fn env_file(&mut self, file: &Path) {
        let mut variables = Variables::new(Variables::of_process());
        let Ok(names) = variables.read(Path::new(""), &file.to_string_lossy()) else {
            return read(file).unwrap_or_default().lines().for_each(|it| self.assignment(it));
        };
        for name in names {
            if let Some(Ok(value)) = variables.in_files(&name).map(|it| &it.value) {
                self.setting(&name, value);
            }
        }
    }

    /// Notes the value in `NAME=value`. A bare name passes on a variable of the environment.
    fn assignment(&mut self, line: &str) {
        if let Some((name, value)) = line.split_once('=') {
            self.setting(name.trim(), value.trim().trim_matches(['"', '\'']));
        } else if let Ok(value) = std::env::var(line) {
            self.setting(line, &value);
        }
    }

    /// Notes the keys that drivers made: those of the agents, and those for rented machines.
    fn own_keys(&mut self, run: &Run<'_>) {
        let agents = read(&run.paths.agents()).unwrap_or_default();
        let strings = agents.split('"').skip(1).step_by(2).filter(|it| it.len() >= KEY_LEN_MIN);
        self.credentials.extend(strings.map(|text| text.replace("\\n", "\n")));
        let providers = fs::read_dir(run.paths.providers()).into_iter().flatten().flatten();
        self.credentials.extend(providers.filter_map(|it| read(&it.path().join("id_ed25519"))));
    }
}
