//! Fails for a new key until its effect on a read-only plan, on each provider, on redaction and on a rollback has been decided.

use std::collections::{BTreeMap, BTreeSet};

use super::{KINDS, LABELLED, PROVIDER, ROOT, TableSchema, Type};

#[derive(Default)]
struct Keys {
    all: BTreeSet<String>,
    commands: BTreeSet<String>,
}

impl Keys {
    fn of_file() -> Self {
        let mut keys = Self::default();
        let of_kinds = KINDS.iter().flat_map(|(_, tables)| tables.iter().copied());
        of_kinds.chain([&ROOT, &PROVIDER, &LABELLED]).for_each(|table| keys.add_table(table));
        keys
    }

    fn add_table(&mut self, table: &TableSchema) {
        for key in table.keys {
            self.add(&format!("{}.{}", table.id, key.name), &key.value);
        }
    }

    fn add(&mut self, name: &str, value: &Type) {
        self.all.insert(name.to_owned());
        match value {
            Type::Command => {
                self.commands.insert(name.to_owned());
            }
            Type::Table(table) => self.add_table(table),
            Type::List(inner) | Type::Several(inner) | Type::Map(inner) => self.add(name, inner),
            Type::Either(choices) => choices.iter().for_each(|choice| self.add(name, choice)),
            Type::Text
            | Type::Flag
            | Type::Number
            | Type::Whole(..)
            | Type::Duration
            | Type::Period
            | Type::Size
            | Type::Scalars
            | Type::Words(_)
            | Type::Provider
            | Type::Anything => {}
        }
    }
}

/// Reads the class of each key from the `text` of `file`. Every key must have exactly one.
fn classes<'a>(file: &str, text: &'a str) -> BTreeMap<String, &'a str> {
    let mut classes = BTreeMap::new();
    let mut class = "";
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        if line.starts_with('[') {
            class = line;
        } else if let Some((table, names)) = line.split_once(' ') {
            for key in names.split(' ').map(|name| format!("{table}.{name}")) {
                assert_eq!(classes.insert(key.clone(), class), None, "{key} is listed twice");
            }
        }
    }
    let keys = Keys::of_file();
    let listed = classes.keys().cloned().collect();
    let differing: Vec<_> = keys.all.symmetric_difference(&listed).collect();
    assert!(differing.is_empty(), "classify these in {file}, or remove them: {differing:?}");
    classes
}

#[test]
fn every_key_is_classified_for_a_failed_release() {
    for (key, class) in classes("rollback.txt", include_str!("rollback.txt")) {
        let is_observable =
            ["BOOT.", "SHAPE.", "SERVICE."].iter().any(|table| key.starts_with(table));
        assert!(!is_observable || class == "[restored]", "a node or a visitor observes {key}");
    }
}

#[test]
fn every_key_has_exactly_one_reach() {
    let classes = classes("reach.txt", include_str!("reach.txt"));
    for key in &Keys::of_file().commands {
        assert!(!matches!(classes[key], "[plain]" | "[selects]"), "{key} holds a command");
    }
}

#[test]
fn every_command_is_known_to_redaction() {
    // Neither the command of a build or of `sync` nor its output is stored.
    let known = "AUTOSCALE.command BACKUP.after BACKUP.before BOOT.command BOOT.entrypoint BOOT.setup EXEC.program \
                 BUILD.command HEALTHCHECK.command HOOK.command INSTALL.command NOTIFY.command PROBE.exec \
                 SYNC.command VERIFY.command";
    assert_eq!(
        Keys::of_file().commands,
        known.split(' ').map(str::to_owned).collect(),
        "add a new command to `written.rs` of executor-secret and to the end-to-end test of \
         that name, and then to this list"
    );
}

#[test]
fn every_provider_declares_every_key() {
    use super::{
        GROUP, INGRESS, NETWORK, SERVICE, VOLUME,
        support::{PROVIDERS, RULES},
    };
    assert_eq!(KINDS.iter().map(|(kind, _)| *kind).collect::<BTreeSet<_>>(), PROVIDERS.into());
    let mut keys = Keys::default();
    for table in [&GROUP, &SERVICE, &VOLUME, &NETWORK, &INGRESS] {
        keys.add_table(table);
    }
    for rule in RULES.iter() {
        assert_eq!(rule.levels.len(), PROVIDERS.len(), "{:?}", rule.keys);
        for (table, key) in rule.keys.iter().filter(|(table, _)| *table != "VERB") {
            assert!(
                keys.all.remove(&format!("{table}.{key}")),
                "{table}.{key} is unknown, or listed twice"
            );
        }
    }
    assert!(keys.all.is_empty(), "declare these in support.txt: {:?}", keys.all);
}
