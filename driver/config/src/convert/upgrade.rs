//! Converts a version 1 file to version 2 without changing what it declares.

use driver_sections::{ProviderRegistry, provider::BUILT_IN};
use executor_util::placeholder;
use reconciler_core::desired::{JoinMode, Origin, RunNodeGroupSpec};
use toml_edit::{DocumentMut, Formatted, Item, Table, Value, visit_mut::VisitMut};

use super::edit::{add, edited, escape_dollars};
use crate::{
    ConfigError, Inputs, Loaded, Resolved, Source,
    assemble::{
        document::{Document, Texts},
        tree::plain_table,
    },
    resolve,
};

/// An error from [`upgrade`].
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum UpgradeError {
    /// The file is not valid as it is.
    #[error(transparent)]
    Invalid(#[from] ConfigError),
    /// The converted file would not declare the same.
    #[error("the file cannot be converted, because in version 2 {0}")]
    Differs(String),
}

/// Returns the text of a version 1 file in version 2, or `None` if it is in version 2 already.
///
/// Comments and layout are kept. Keys are added where a default of version 2 would change the
/// meaning, and the result is loaded to prove that it declares the same.
///
/// # Errors
///
/// Fails if the file is invalid, or if that proof fails.
pub fn upgrade(
    source: &Source,
    inputs: &Inputs,
    registry: &ProviderRegistry,
) -> Result<Option<String>, UpgradeError> {
    let old = resolve(source, inputs, registry)?;
    let alone = Inputs::default();
    let written = plain_table(&Document::new(&Texts::read(source, &alone)?).root).into();
    let mut is_old = false;
    let text = edited(&source.text, |document| {
        is_old = document.get("version").and_then(Item::as_integer) == Some(1);
        convert(document, &written, &old.loaded, registry);
    });
    let Some(text) = text.filter(|_| is_old) else { return Ok(None) };
    let load = |text: &str| {
        resolve(&Source::new(&source.path, text), inputs, registry).map_err(|error| {
            let first = error.to_views().into_iter().next();
            UpgradeError::Differs(first.map_or_else(|| error.to_string(), |it| it.message))
        })
    };
    // Whether a group surges by default depends on its services, ports and volumes.
    let trial = load(&text)?.loaded.shape;
    let surging = old.loaded.shape.groups().filter(|group| {
        trial.group(&group.group).is_some_and(|new| new.policy.update != group.policy.update)
    });
    let text = edited(&text, |document| {
        for group in surging {
            let path = ["group", group.group.as_str(), "policy", "update", "max_surge"];
            add_default(document.as_item_mut(), &written, &path, 0.into());
        }
    })
    .unwrap_or(text);
    match difference(&old, &load(&text)?) {
        Some(what) => Err(UpgradeError::Differs(format!("{what} would change"))),
        None => Ok(Some(text)),
    }
}

/// Adds a key to a group, unless it has one in `written`, where its templates are merged.
fn add_default(root: &mut Item, written: &toml::Value, path: &[&str], value: Value) {
    if path.iter().try_fold(written, |table, key| table.get(key)).is_none() {
        add(root, path, value);
    }
}

fn convert(
    document: &mut DocumentMut,
    written: &toml::Value,
    old: &Loaded,
    registry: &ProviderRegistry,
) {
    let mut strings = Strings::default();
    strings.visit_document_mut(document);
    if let Some(version) = document.get_mut("version").and_then(Item::as_value_mut) {
        replace(version, 2.into());
    }
    let root = document.as_item_mut();
    add(root, &["credentials"], "deny");
    add(root, &["on_edit"], "reset");
    if strings.has_doubled_braces {
        add(root, &["placeholders"], "strict");
    }
    for (name, decl) in &old.providers {
        let Some(factory) = registry.get(&decl.kind) else { continue };
        let defaults = factory.version_2_defaults();
        if !defaults.is_empty() {
            declare_provider(root, name.as_str());
        }
        if defaults.contains_key("pull") {
            add(root, &["provider", name.as_str(), "pull"], "never");
        }
        if defaults.contains_key("list_interval") && !decl.options.contains_key("listing_period_ms")
        {
            let seconds = factory.capabilities(&decl.options).listing_period.as_secs();
            add(root, &["provider", name.as_str(), "list_interval"], format!("{seconds}s"));
        }
    }
    for group in old.shape.groups() {
        for (table, key, value) in group_keys(group, old, registry) {
            add_default(root, written, &["group", group.group.as_str(), table, key], value);
        }
    }
}

/// Gives a built-in provider a table, if it has none.
fn declare_provider(root: &mut Item, name: &str) {
    let Some(root) = root.as_table_mut() else { return };
    let mut implicit = Table::new();
    implicit.set_implicit(true);
    let providers = root.entry("provider").or_insert(Item::Table(implicit));
    if let Some(providers) = providers.as_table_mut() {
        providers.entry(name).or_insert(toml_edit::table());
    }
}

/// The keys that give `group` the defaults of version 1. Those that it has are left alone.
fn group_keys(
    group: &RunNodeGroupSpec,
    old: &Loaded,
    registry: &ProviderRegistry,
) -> Vec<(&'static str, &'static str, Value)> {
    let (spec, mut keys) = (&group.spec, Vec::new());
    let Some(provider) = old.providers.get(&spec.provider) else { return keys };
    let factory = registry.get(&provider.kind);
    let on_hosts = factory.is_some_and(|factory| factory.runs_on_hosts(&provider.options));
    let is_container = factory.is_some_and(|factory| factory.runs_containers())
        && (spec.shape.image.is_some() || !on_hosts);
    if provider.kind == BUILT_IN || (on_hosts && !is_container) {
        keys.push(("boot", "workdir", "{data}".into()));
    }
    if spec.shape.image.is_some() {
        keys.push(("shape", "on_new_image", "report".into()));
    }
    if is_container {
        let has_own_command = !spec.boot.command.is_empty() && spec.join != JoinMode::Agent;
        if has_own_command && !provider.options.contains_key("entrypoint") {
            keys.push(("boot", "entrypoint", false.into()));
        }
        keys.push(("boot", "healthcheck", false.into()));
        if !provider.options.contains_key("networks") {
            keys.push(("boot", "networks", Value::from_iter(["bridge"])));
        }
    }
    keys
}

/// Names the first thing that the two files do not declare alike.
fn difference(old: &Resolved, new: &Resolved) -> Option<String> {
    let (before, after) = (&old.loaded.shape, &new.loaded.shape);
    let follows =
        |origin: &Origin, group| origin.groups.get(group).is_some_and(|it| it.follows_image);
    let changed = before.groups().find(|group| {
        let name = &group.group;
        after.group(name) != before.group(name)
            || follows(before.origin(), name) != follows(after.origin(), name)
    });
    if let Some(group) = changed {
        return Some(format!("group `{}`", group.group));
    }
    let content = |file: &Resolved| {
        let shape = file.loaded.shape.with_origin(Origin::default());
        (Loaded { digest: String::new(), shape, ..file.loaded.clone() }, file.on_edit)
    };
    (content(old) != content(new)).then(|| "its providers or settings".to_owned())
}

/// Escapes the dollar signs in all strings, and looks for braces whose meaning would change.
#[derive(Default)]
struct Strings {
    has_doubled_braces: bool,
}

impl VisitMut for Strings {
    fn visit_string_mut(&mut self, node: &mut Formatted<String>) {
        self.has_doubled_braces |= placeholder::find(node.value()).any(|found| found.doubled);
        let escaped = escape_dollars(node.value());
        if escaped == *node.value() {
            return;
        }
        // Editing the text as written keeps its quotes, unless it spells `$` as an escape.
        let written = escape_dollars(&node.display_repr()).parse::<Value>();
        let decor = node.decor().clone();
        *node = match written {
            Ok(Value::String(written)) if *written.value() == escaped => written,
            Ok(_) | Err(_) => Formatted::new(escaped),
        };
        *node.decor_mut() = decor;
    }
}

/// Replaces a value, keeping the comment after it.
fn replace(value: &mut Value, mut new: Value) {
    *new.decor_mut() = value.decor().clone();
    *value = new;
}
