//! Flattens a group into the dotted keys of its `[group.NAME]` table.
//!
//! Most keys declare their field, or are among the stored settings of a node, so a new one needs no
//! edit here. This file adds the tables whose names the user chooses, and those that occur at
//! several paths.

use std::collections::BTreeMap;

use driver_syntax::{
    keys::{FIELDS, Field, Stored, path_of_setting},
    parse::quantity,
};
use executor_secret::written::shown_value;
use reconciler_core::{
    desired::{
        BootSpec, GroupSettings, Hook, Hooks, NodeSpec, Probe, ProbeCheck, ProbeOptions,
        RestartPolicy, RunNodeGroupSpec,
    },
    limits,
    time::Millis,
    tree::CollectTree as _,
};

use super::value::{Value, quoted};

/// The name under which the id of `boot.source` is shown.
pub(super) const SNAPSHOT: &str = "snapshot";

/// The value of one key.
pub(super) struct Entry {
    pub(super) value: Value,
    /// True for a default inside an optional table. It is not listed when the table is added or
    /// removed.
    pub(super) is_default: bool,
}

/// Config keys and their values.
#[derive(Default)]
pub(super) struct Keys(pub(super) BTreeMap<String, Entry>);

impl Keys {
    /// The keys that are part of the revision: changing one replaces the group's nodes.
    pub(super) fn of_spec(spec: &NodeSpec) -> Self {
        let mut keys = Self::default();
        keys.table("shape.labels", spec.declared_labels());
        keys.boot(&spec.boot);
        keys.code(spec);
        keys.stored_settings(spec);

        // A field replaces the stored setting of its name, which may be in milliseconds.
        for (path, field) in FIELDS.iter() {
            if let Field::Node(read) = field {
                keys.set_stored(path, read(spec));
            }
        }
        keys
    }

    /// The keys that take effect without replacing a node, apart from `count`.
    pub(super) fn of_policy(group: &RunNodeGroupSpec, settings: Option<&GroupSettings>) -> Self {
        let policy = &*group.policy;
        let mut keys = Self::default();
        for (path, field) in FIELDS.iter() {
            match field {
                Field::Policy(read) => keys.set_stored(path, read(policy)),
                Field::Settings(read) => keys.set_stored(path, settings.and_then(read)),
                Field::Node(_) => {}
            }
        }

        keys.set("power", text(if group.power.is_all_off() { "off" } else { "on" }));
        for (dependency, condition) in &policy.after {
            keys.set(&format!("after.{dependency}"), text(condition.as_str()));
        }

        // Writing the default number of attempts differs from leaving it out: it sets a limit.
        let attempts = policy.restart.attempts;
        if settings.is_some_and(|settings| settings.limit_attempts)
            || attempts != RestartPolicy::default().attempts
        {
            keys.set("policy.restart.attempts", number(attempts));
        }

        if let Some(settings) = settings {
            keys.matrix(settings);
        }

        keys.hooks(&policy.hooks);
        for (kind, probe) in policy.probes.declared().filter(|(_, probe)| !probe.is_engine_health())
        {
            let table = format!("policy.probes.{}", kind.as_str());
            keys.probe(&table, probe);
            if let Some(options) = settings.and_then(|settings| settings.probes.get(&kind)) {
                keys.probe_options(&table, options);
            }
        }
        keys
    }

    /// A revision keeps the budget that it began with, so the present one counts as policy.
    pub(super) fn with_disruption_budget(mut self, budget: Option<u32>) -> Self {
        self.set("kubernetes.disruption_budget", budget.map(number));
        self
    }

    fn set(&mut self, key: &str, value: impl Into<Option<Value>>) {
        if let Some(value) = value.into() {
            self.0.insert(key.to_owned(), Entry { value, is_default: false });
        }
    }

    fn set_stored(&mut self, key: &str, stored: Option<Stored>) {
        let Some(stored) = stored else { return };
        let is_default = matches!(stored, Stored::Default(_));
        let value = match stored {
            Stored::Number(value) => number(value),
            Stored::Text(value) | Stored::Default(value) => Value::Text(value),
            Stored::List(items) => Value::List(items),
        };
        self.0.insert(key.to_owned(), Entry { value, is_default });
    }

    fn set_with_default(&mut self, key: String, value: Value, default: &Value) {
        self.0.insert(key, Entry { is_default: value == *default, value });
    }

    fn table<'a>(&mut self, table: &str, pairs: impl Iterator<Item = (&'a String, &'a String)>) {
        for (name, value) in pairs {
            self.set(&member(table, name), Value::named(name, value));
        }
    }

    fn stored_settings(&mut self, spec: &NodeSpec) {
        let redacted = spec.with_stored_commands_redacted();
        let redacted: BTreeMap<_, _> = redacted.stored_settings().collect_tree();

        for (name, value) in spec.stored_settings() {
            if NodeSpec::is_code_setting(name) {
                continue;
            }

            let shown = redacted.get(name).copied().unwrap_or(value);
            let masked = |form: Value| {
                if shown == value {
                    return form;
                }
                Value::Masked { raw: value.to_owned(), shown: Box::new(form) }
            };
            let value = match value.parse() {
                Ok(reference) if name.starts_with("secret_files.") => Value::Reference(reference),
                // The table for a kind of provider is stored as JSON.
                _ if name.starts_with("for.") => masked(Value::Literal(shown.to_owned())),
                _ if name == NodeSpec::COMPLETES => text("failure"),
                Ok(_) | Err(_) => masked(text(shown)),
            };
            self.set(&path_of_setting(name), value);
        }
    }

    /// The snapshot and the image. A built image has an id in place of its name.
    fn code(&mut self, spec: &NodeSpec) {
        let snapshot = spec.source().and_then(|source| source.snapshot);
        self.set(SNAPSHOT, snapshot.map(|id| Value::Literal(format!("{id:.12}"))));

        if let Some((_, id)) = spec.unpushed_image().and_then(|image| image.rsplit_once(':')) {
            self.set("image id", Value::Literal(format!("{id:.12}")));
        } else if !spec.is_unbuilt() {
            self.set("shape.image", spec.shape.image.as_deref().map(image_name));
        }
    }

    fn boot(&mut self, boot: &BootSpec) {
        self.table("boot.env", boot.env.iter());
        for (name, source) in &boot.secret_env {
            self.set(&member("boot.secret_env", name), Value::Reference(source.clone()));
        }
        for (index, check) in boot.verify.iter().enumerate() {
            self.set(&format!("boot.verify[{index}].command"), list(&check.argv));
            self.set(&format!("boot.verify[{index}].timeout"), duration(check.timeout));
        }
    }

    fn matrix(&mut self, settings: &GroupSettings) {
        for name in settings.trials.iter().take(1).flat_map(|trial| trial.values.keys()) {
            let trials = settings.trials.iter().filter(|trial| !trial.is_dropped);
            let mut values: Vec<_> =
                trials.filter_map(|trial| trial.values.get(name).cloned()).collect();
            values.sort();
            values.dedup();

            let shown: Vec<_> = values.iter().map(|value| shown_value(name, value)).collect();
            let shown = Box::new(text(&shown.join(", ")));
            self.set(&format!("matrix.{name}"), Value::Masked { raw: values.join(", "), shown });
        }
    }

    fn hooks(&mut self, hooks: &Hooks) {
        for (point, Hook { argv, timeout }) in hooks.declared() {
            let table = format!("policy.hooks.{}", point.as_str().replace('-', "_"));
            self.set(&format!("{table}.command"), list(argv));
            let default = duration(limits::HOOK_TIMEOUT);
            self.set_with_default(format!("{table}.timeout"), duration(*timeout), &default);
        }
    }

    fn probe(&mut self, table: &str, probe: &Probe) {
        let Probe { check, initial_delay, interval, timeout, successes, failures } = probe;
        let port_value = |port: &str| port.parse().map_or_else(|_name| text(port), number);
        match check {
            ProbeCheck::Exec { argv } => self.set(&format!("{table}.exec"), list(argv)),
            ProbeCheck::Http { port, path } => {
                self.set(&format!("{table}.http"), text(path));
                self.set(&format!("{table}.port"), port_value(port));
            }
            ProbeCheck::Tcp { port } => self.set(&format!("{table}.tcp"), port_value(port)),
        }
        if probe.is_of_served_port() {
            return;
        }

        let default = Probe::new(check.clone());
        for (key, value, default) in [
            ("initial_delay", duration(*initial_delay), duration(default.initial_delay)),
            ("interval", duration(*interval), duration(default.interval)),
            ("timeout", duration(*timeout), duration(default.timeout)),
            ("successes", number(*successes), number(default.successes)),
            ("failures", number(*failures), number(default.failures)),
        ] {
            self.set_with_default(format!("{table}.{key}"), value, &default);
        }
    }

    fn probe_options(&mut self, table: &str, options: &ProbeOptions) {
        self.set(&format!("{table}.host"), options.host.as_deref().map(text));
        self.set(&format!("{table}.scheme"), options.https.then(|| text("https")));
        self.table(&format!("{table}.headers"), options.headers.iter());
        let range = |(first, last): &(u16, u16)| {
            if first == last { first.to_string() } else { format!("\"{first}-{last}\"") }
        };
        let ranges: Vec<_> = options.statuses.iter().map(range).collect();
        if !ranges.is_empty() {
            let statuses = Value::Literal(format!("[{}]", ranges.join(", ")));
            self.set(&format!("{table}.statuses"), statuses);
        }
    }
}

/// The key of `name` in `table`, quoted if TOML requires it.
fn member(table: &str, name: &str) -> String {
    let is_bare = name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-'));
    if is_bare { format!("{table}.{name}") } else { format!("{table}.{}", quoted(name)) }
}

/// Redaction would take the tag of `auth-server:2` for a credential. An image name has none,
/// unless it is a URL.
fn image_name(name: &str) -> Value {
    if name.contains("://") { text(name) } else { Value::Literal(quoted(name)) }
}

fn text(text: &str) -> Value {
    Value::Text(text.to_owned())
}

fn number(number: u32) -> Value {
    Value::Literal(number.to_string())
}

pub(super) fn duration(length: Millis) -> Value {
    text(&quantity::show(length))
}

fn list(items: &[String]) -> Option<Value> {
    (!items.is_empty()).then(|| Value::List(items.to_vec()))
}
