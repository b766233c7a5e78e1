//! Reads `samples.toml` and the samples that keys declare, and checks them against the schema of keys.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use driver_syntax::keys::{self, KINDS, LABELLED, PROVIDER, ROOT, TableSchema, Type};
use serde::Deserialize;
use toml::{Table, Value};

pub(super) const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/cli/edits");

/// The first comment of `samples.toml` describes the fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Samples {
    base: BTreeMap<String, Base>,
    unsampled: Vec<Unsampled>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Base {
    extends: Option<String>,
    file: String,
    setup: String,
    quick: Vec<String>,
    visible: Vec<String>,
    invisible: Vec<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Unsampled {
    reason: String,
    keys: Vec<String>,
}

/// Two files that differ by one edit.
pub(super) struct Sample {
    /// The name of the base, and the text of the edit.
    pub(super) name: String,
    pub(super) before: Table,
    pub(super) after: Table,
    /// A shell script that creates the other files of the project.
    pub(super) setup: String,
    /// True if the ordinary test run includes it.
    pub(super) is_quick: bool,
    /// True if fresh runs of the two files must be observed to differ.
    pub(super) is_visible: bool,
    edit: Table,
}

impl Samples {
    fn read() -> Self {
        let text = fs::read_to_string(format!("{FOLDER}/samples.toml")).unwrap();
        let mut samples: Self = toml::from_str(&text).unwrap();

        let process = samples.base.get_mut("process").unwrap();
        for sample in keys::all().into_iter().filter_map(|(_, key)| key.sample) {
            match sample {
                keys::Sample::Visible(edit) => process.visible.push(edit.to_owned()),
                keys::Sample::Invisible(edit) => process.invisible.push(edit.to_owned()),
            }
        }
        samples
    }

    /// The file and the setup script of a base, with those that it extends.
    fn resolve(&self, name: &str) -> (Table, String) {
        let base = &self.base[name];
        let parent = base.extends.as_ref().map(|parent| self.resolve(parent));
        let (file, setup) = parent.unwrap_or_default();
        (merged(file, &parse(&base.file)), format!("{setup}\n{}", base.setup))
    }
}

fn parse(text: &str) -> Table {
    text.parse().unwrap_or_else(|error| panic!("{text}: {error}"))
}

fn merged(mut table: Table, edit: &Table) -> Table {
    for (key, value) in edit {
        let value = match (table.remove(key), value) {
            (Some(Value::Table(old)), Value::Table(new)) => Value::Table(merged(old, new)),
            _ => value.clone(),
        };
        table.insert(key.clone(), value);
    }
    table
}

pub(super) fn all() -> Vec<Sample> {
    let samples = Samples::read();
    let mut all = Vec::new();
    for (name, base) in &samples.base {
        let (before, setup) = samples.resolve(name);
        for text in base.quick.iter().chain(&base.visible).chain(&base.invisible) {
            let edit = parse(text);
            all.push(Sample {
                name: format!("{name}: {}", text.trim().replace('\n', "; ")),
                before: before.clone(),
                after: merged(before.clone(), &edit),
                setup: setup.clone(),
                is_quick: base.quick.contains(text),
                is_visible: !base.invisible.contains(text),
                edit,
            });
        }
    }
    all
}

/// Keys as `TABLE.key`, where `TABLE` is the name of the schema's constant.
type Keys = BTreeSet<String>;

fn provider_tables(is_wanted: impl Fn(&str) -> bool) -> Vec<&'static TableSchema> {
    let kinds = KINDS.iter().filter(|(kind, _)| is_wanted(kind));
    // Docker's own `labels` must come first.
    kinds.flat_map(|(_, tables)| tables.iter().copied()).chain([&PROVIDER, &LABELLED]).collect()
}

/// Adds the keys that `value` sets. `kind` gives the kind of a provider by its name.
fn add_edited(of: &Type, value: &Value, kind: &dyn Fn(&str) -> String, keys: &mut Keys) {
    match (of, value) {
        (Type::Table(schema), Value::Table(table)) => add_members(&[schema], table, kind, keys),
        (Type::Map(Type::Provider), Value::Table(providers)) => {
            for (name, options) in providers {
                let tables = provider_tables(|other| other == kind(name));
                add_members(&tables, options.as_table().unwrap(), kind, keys);
            }
        }
        (Type::Map(inner), Value::Table(table)) => {
            for member in table.values() {
                add_edited(inner, member, kind, keys);
            }
        }
        (Type::List(inner) | Type::Several(inner), Value::Array(items)) => {
            for item in items {
                add_edited(inner, item, kind, keys);
            }
        }
        (Type::Several(inner), _) => add_edited(inner, value, kind, keys),
        (Type::Either(all), _) => {
            for inner in *all {
                add_edited(inner, value, kind, keys);
            }
        }
        _ => {}
    }
}

fn add_members(
    schemas: &[&TableSchema],
    table: &Table,
    kind: &dyn Fn(&str) -> String,
    keys: &mut Keys,
) {
    for (name, value) in table {
        let schema = schemas.iter().find(|schema| schema.allows(name));
        let schema = schema.unwrap_or_else(|| panic!("a sample has the unknown key `{name}`"));
        let key = schema.keys.iter().find(|key| key.name == name).unwrap();
        keys.insert(format!("{}.{name}", schema.id));
        add_edited(&key.value, value, kind, keys);
    }
}

#[test]
fn every_key_has_a_sample_or_a_reason() {
    let declared: Keys =
        keys::all().iter().map(|(table, key)| format!("{}.{}", table.id, key.name)).collect();

    let mut sampled = Keys::new();
    for sample in all() {
        assert_ne!(sample.before, sample.after, "{} changes nothing", sample.name);
        let kind = |name: &str| {
            let kind = sample.after["provider"][name].get("kind");
            kind.and_then(Value::as_str).unwrap_or(name).to_owned()
        };
        add_members(&[&ROOT], &sample.edit, &kind, &mut sampled);
    }

    let mut excused = Keys::new();
    for Unsampled { reason, keys } in Samples::read().unsampled {
        assert!(!reason.is_empty(), "{keys:?} have no reason");
        for line in keys {
            let (table, names) = line.split_once(' ').unwrap();
            excused.extend(names.split_whitespace().map(|name| format!("{table}.{name}")));
        }
    }

    let covered = &sampled | &excused;
    let lacking: Vec<_> = declared.difference(&covered).collect();
    assert!(lacking.is_empty(), "add a sample or a reason to {FOLDER}/samples.toml: {lacking:?}");

    let needed = &declared - &sampled;
    let stale: Vec<_> = excused.difference(&needed).collect();
    assert!(stale.is_empty(), "these keys have a reason, but are sampled or gone: {stale:?}");
}
