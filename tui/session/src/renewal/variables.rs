//! Finds the variables that a driver reads from its environment on behalf of a config file.

use std::{
    collections::{BTreeMap, BTreeSet},
    env,
};

use driver_config::{Inputs, Resolved};
use executor_plugin::gpus::VISIBLE_DEVICES;
use executor_secret::Secrets;
use reconciler_core::{
    desired::{Notify, SecretRef},
    redact::MARK,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Passes the values that old nodes were started with to the renewed driver.
const PROVEN: &str = "LEVELHEAD_PROVEN_SECRETS";

/// The values of variables that a deploy had proven before this driver was renewed.
pub(crate) fn inherited_secrets() -> BTreeMap<SecretRef, String> {
    let text = super::restart::Handover::inherited().and_then(|_| env::var(PROVEN).ok());
    text.and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default()
}

/// The variables of a command that its driver should have. It holds secrets, so it has no `Debug`.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Variables {
    pub(super) set: BTreeMap<String, String>,
    /// Variables that the command lacks, and that would hide GPUs or the value in an env file. Any other
    /// that it lacks is kept, because the driver may have the only copy.
    pub(super) unset: BTreeSet<String>,
}

impl Variables {
    /// The variables of this process that `file` uses.
    pub(super) fn of(file: &Resolved) -> Self {
        let mut found = Self::default();
        found.add("PATH");
        found.add(VISIBLE_DEVICES);
        if env::var_os(VISIBLE_DEVICES).is_none() {
            found.unset.insert(VISIBLE_DEVICES.to_owned());
        }
        let all = Inputs::from_environment().variables;
        all.keys().filter(|name| name.starts_with("OTEL_")).for_each(|name| found.add(name));
        // The journal has the values of the others.
        let hidden = file.variables.iter().filter(|(_, value)| *value == MARK);
        hidden.for_each(|(name, _)| found.add(name));
        for group in file.loaded.shape.groups() {
            group.spec.all_secrets().secret_env.values().for_each(|it| found.add_secret(it));
        }
        let notify = file.loaded.shape.run_settings().notify.as_ref();
        for (_, url) in notify.into_iter().flat_map(Notify::secrets) {
            found.add_secret(url);
        }
        for http in file.loaded.shape.services().filter_map(|(_, service)| service.http.as_ref()) {
            http.options.basic_auth.iter().for_each(|login| found.add_secret(login));
        }
        let password = file.store.login.iter().map(|(_, password)| password);
        password.chain(&file.store.encryption_key).for_each(|it| found.add_secret(it));
        for (key, value) in file.loaded.providers.values().flat_map(|decl| &decl.options) {
            found.add_option(key, value);
        }
        found
    }

    /// Adds the proven values that came from the environment. Those of files stay out of it.
    pub(super) fn keep_proven(&mut self, secrets: &Secrets) {
        let mut proven = secrets.proven();
        proven.retain(|reference, _| {
            let mut own = Self::default();
            own.add_secret(reference);
            !own.set.is_empty()
        });
        self.set.insert(PROVEN.to_owned(), serde_json::to_string(&proven).unwrap_or_default());
    }

    fn add(&mut self, name: &str) {
        self.set.extend(env::var(name).ok().map(|value| (name.to_owned(), value)));
    }

    fn add_secret(&mut self, reference: &SecretRef) {
        let SecretRef::Env(text) = reference else { return };
        if reference.command().is_some() {
            return;
        }
        match text.split_once('@') {
            Some((name, _files)) if env::var_os(name).is_none() => {
                self.unset.insert(name.to_owned());
            }
            Some((name, _files)) => self.add(name),
            None => self.add(text),
        }
    }

    /// Adds the secrets in an option of a provider, and the names in a list called `env`.
    fn add_option(&mut self, key: &str, value: &Value) {
        match value {
            Value::String(name) if key == "env" => self.add(name),
            Value::String(text) => {
                text.parse::<SecretRef>().iter().for_each(|it| self.add_secret(it));
            }
            Value::Array(items) => items.iter().for_each(|item| self.add_option(key, item)),
            Value::Object(table) => table.iter().for_each(|(key, it)| self.add_option(key, it)),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    /// The names whose value in this process is another.
    pub(super) fn differing(&self) -> Vec<String> {
        let set =
            self.set.iter().filter(|(name, value)| env::var(name).ok().as_ref() != Some(value));
        let unset = self.unset.iter().filter(|name| env::var_os(name).is_some());
        set.map(|(name, _)| name).chain(unset).cloned().collect()
    }
}
