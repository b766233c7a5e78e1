//! Lists the declared keys: all of them, those with a field, and those that a shape has.

use std::{collections::BTreeSet, sync::LazyLock};

use reconciler_core::desired::{ClusterShape, NodeSpec, RunNodeGroupSpec};

use super::{Field, GROUP, KINDS, Key, LABELLED, PROVIDER, ROOT, TableSchema, Type};

/// The keys of a group that declare their field, by their dotted path below `[group.NAME]`.
pub static FIELDS: LazyLock<Vec<(String, Field)>> = LazyLock::new(|| fields_in(&GROUP, ""));

fn fields_in(table: &TableSchema, prefix: &str) -> Vec<(String, Field)> {
    let mut fields = Vec::new();
    for key in table.keys {
        let path = format!("{prefix}{}", key.name);
        if let Some(inner) = key.value.table() {
            fields.extend(fields_in(inner, &format!("{path}.")));
        }
        fields.extend(key.field.map(|field| (path, field)));
    }
    fields
}

/// Every key of the file, with its table.
pub fn all() -> Vec<(&'static TableSchema, &'static Key)> {
    let of_kinds = KINDS.iter().flat_map(|(_, tables)| tables.iter().copied());
    within([&ROOT, &PROVIDER, &LABELLED].into_iter().chain(of_kinds).collect())
}

/// The keys of `tables` and of the tables inside them, each once.
pub(super) fn within(
    mut tables: Vec<&'static TableSchema>,
) -> Vec<(&'static TableSchema, &'static Key)> {
    let mut seen = BTreeSet::new();
    let mut keys = Vec::new();

    while !tables.is_empty() {
        let table = tables.remove(0);
        if !seen.insert(table.id) {
            continue;
        }

        for key in table.keys {
            keys.push((table, key));
            for part in key.value.parts() {
                if let Type::Table(inner) = part {
                    tables.push(inner);
                }
            }
        }
    }
    keys
}

/// A key that has a value in a shape.
pub struct UsedKey {
    /// The dotted path below its group or resource, such as `boot.user`, or else from the top level.
    pub path: String,
    pub key: &'static Key,
}

/// The keys that have a value in `shape`, each after the tables that hold it. A key may repeat.
///
/// They come from the same four places as the keys that a plan compares: the declared fields, the
/// stored settings of nodes, the resources and the run's settings. The few keys that a plan formats by
/// hand, such as `boot.env` and the probes, are not among them.
pub fn used_in(shape: &ClusterShape) -> Vec<UsedKey> {
    // Groups have mostly the same keys, and a run may have many groups.
    let mut of_groups = BTreeSet::new();
    for group in shape.groups() {
        let fields = FIELDS.iter().filter(|(_, field)| has_value(*field, group, shape));
        of_groups.extend(fields.map(|(path, _)| path.clone()));
        of_groups.extend(group.spec.stored_settings().map(|(name, _)| path_of_setting(name)));
    }
    let mut used: Vec<_> = of_groups.iter().flat_map(|path| along(&GROUP, path)).collect();

    for (id, spec) in shape.resources() {
        // `[dns]` is a single table, and the other kinds have one for each name.
        let kind = id.kind.as_str();
        let owner = if spec.as_dns().is_some() { kind.into() } else { format!("{kind}.NAME") };
        for name in spec.keys().into_keys() {
            used.extend(along(&ROOT, &format!("{owner}.{name}")));
        }
    }

    for (path, _) in shape.run_settings().keys() {
        used.extend(along(&ROOT, &path));
    }
    used
}

fn has_value(field: Field, group: &RunNodeGroupSpec, shape: &ClusterShape) -> bool {
    let value = match field {
        Field::Node(read) => read(&group.spec),
        Field::Policy(read) => read(&group.policy),
        Field::Settings(read) => shape.settings(&group.group).and_then(read),
    };
    value.is_some()
}

/// The path below `[group.NAME]` of one of a node's stored settings.
pub fn path_of_setting(name: &str) -> String {
    match name.strip_prefix("for.") {
        Some(of_provider) => of_provider.to_owned(),
        None if name == NodeSpec::TOGETHER => name.to_owned(),
        None if name == NodeSpec::COMPLETES => "policy.restart.when".to_owned(),
        None if name == "platform" => format!("shape.{name}"),
        None => format!("boot.{name}"),
    }
}

/// The declared keys along a dotted `path` below `table`. The rest of the path may be the user's own
/// names, or a setting that is no key.
fn along(mut table: &TableSchema, path: &str) -> Vec<UsedKey> {
    let mut found = Vec::new();
    let mut walked = Vec::new();
    let mut names = path.split('.');

    while let Some(key) = names.next().and_then(|name| table.key(name)) {
        walked.push(key.name);
        found.push(UsedKey { path: walked.join("."), key });

        let mut value = &key.value;
        if let Type::Map(member) = value {
            // Skip the member's name. Its keys have paths of their own.
            names.next();
            walked.clear();
            value = member;
        }

        let Some(inner) = value.table() else { break };
        table = inner;
    }
    found
}
