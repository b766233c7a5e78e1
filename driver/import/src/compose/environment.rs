//! The keys `environment`, `env_file`, `secrets`, and the `configs` that are not files.

use std::{
    collections::{BTreeMap, BTreeSet},
    os::unix::fs::MetadataExt as _,
    path::Path,
};

use driver_config::parse::source;
use driver_project::{
    meaning::is_credential,
    outcome::{Rank, Result},
    template::Template,
    yaml::Node,
};
use reconciler_core::{desired::is_variable_name, tree::CollectTree as _};

use super::{
    container,
    project::{Project, rebased},
};
use crate::{
    document::{Table, Value},
    variables::PROJECT_NAME,
};

/// The permissions that a secret's file must not have.
const SECRET_MODE_DENIED: u32 = 0o027;

/// `secrets` has the entries of `boot.secret_files` that were mounts.
pub(super) fn write(
    project: &Project<'_>,
    service: &Node,
    mut secrets: BTreeMap<String, Value>,
    table: &mut Table,
) -> Result<()> {
    let files = service
        .items_of("env_file")?
        .iter()
        .filter_map(|item| env_file(project, service, item).transpose());
    table.set_list("boot.env_file", files.collect::<Result<_>>()?);
    environment(project, service, table)?;
    let mut configs = BTreeMap::new();
    for item in service.items_of("secrets")? {
        let (secret, target) = granted(project, item, "secrets", "/run/secrets")?;
        if is_empty(project, secret)? {
            item.note(
                "it is empty now, so the container gets an empty file; fill it and import again",
            );
            configs.insert(target, Value::text(""));
            continue;
        }
        if let Some(file) = mounted_secret(project, secret)? {
            file.note(
                "other users may access this secret, so it is mounted as in Compose, and logs do not hide its value; `chmod 600` makes it a real secret",
            );
            continue;
        }
        secrets
            .extend(secret_source(project, secret, item, &target)?.map(|source| (target, source)));
    }
    for item in service.items_of("configs")? {
        let (config, target) = granted(project, item, "configs", "")?;
        if let Some(content) = config.get("content") {
            let text = project.variables.template(content)?;
            item.note_as(Rank::Harmless, "its content is copied to `boot.configs`");
            configs.insert(target, Value::Text(text.written()));
        } else if config.peek("file").is_none() {
            secrets.extend(
                secret_source(project, config, item, &target)?.map(|source| (target, source)),
            );
        }
    }
    table.set("boot.secret_files", Value::Table(secrets.into_iter().collect()));
    table.set("boot.configs", Value::Table(configs.into_iter().collect()));
    Ok(())
}

fn env_file(project: &Project<'_>, service: &Node, item: &Node) -> Result<Option<Value>> {
    let node = if item.is_map() { item.require("path")? } else { item };
    let Some(path) = project.variables.setting(Some(node))? else { return Ok(None) };
    let path = rebased(&path, node);
    let format = item.get("format").map(|format| project.variables.fixed(format)).transpose()?;
    let is_raw = format.as_deref() == Some("raw");
    let is_optional = project.variables.flag(item.get("required"))? == Some(false);
    let found = project.directory.join(path.value());
    if !is_optional && !found.exists() {
        let message = "the file does not exist, so it was imported with `required = false`; create it before `levelhead up`";
        node.note_as(Rank::Action, message);
    }
    if !is_raw && let Ok(file) = source::read(&found) {
        note_references(project, service, node, &file.text);
    }
    let format = if is_raw { "raw" } else { "compose" };
    Ok(Some(Value::env_file(path.written(), !is_optional && found.exists(), format)))
}

/// Looks at the variables that the env file of `node` refers to. `text` is its content.
fn note_references(project: &Project<'_>, service: &Node, node: &Node, text: &str) {
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let names = text
        .split('$')
        .skip(1)
        .filter_map(|rest| rest.trim_start_matches('{').split(|c| !is_name(c)).next());
    for name in names.filter(|name| is_variable_name(name)).collect_tree::<BTreeSet<_>>() {
        project.variables.pass();
        let own = service.peek("environment").and_then(|all| all.peek(name));
        let is_only_own = own.is_some_and(Node::is_text) && project.variables.get(name).is_none();
        if is_only_own || (name == PROJECT_NAME && project.variables.get(name).is_none()) {
            node.note_as(
                Rank::Action,
                format!("the file uses {name}, which it can no longer see; set it in `.env`"),
            );
        } else if project.variables.get(name).is_none()
            && project.variables.value_in_result(name).is_some()
        {
            node.note(format!("the file uses {name}, which it now gets from an included project"));
        }
    }
}

fn environment(project: &Project<'_>, service: &Node, table: &mut Table) -> Result<()> {
    let variables = project.variables;
    let (mut env, mut secret_env, mut seen) = (Vec::new(), Vec::new(), BTreeSet::new());
    for entry in service.entries_of("environment")? {
        let name = container::key(entry, variables)?;
        let is_valid =
            !name.starts_with(['.', '-']) && is_variable_name(&name.replace(['.', '-'], "_"));
        if !is_valid || name.starts_with("LEVELHEAD_") {
            entry.skip("a name has only letters, digits, `_`, `.` and `-`, and does not start with a digit or LEVELHEAD_");
            continue;
        }
        if !seen.insert(name.clone()) {
            entry.skip("the variable is already set");
            continue;
        }
        entry.accept();
        let value = if !entry.is_null() {
            variables.template(entry)?
        } else if is_credential(&name) && is_variable_name(&name) && variables.get(&name).is_some()
        {
            variables.parse(&format!("${name}"), entry)?
        } else {
            variables.pass();
            env.push((name, Value::passed_through()));
            continue;
        };
        // A secret cannot be optional, be empty or have a default. Such a credential stays in
        // `env`, which stores it as a reference too.
        let secret = value.as_variable().filter(|variable| {
            variable.is_required() || (variable.has_no_default() && !variable.value().is_empty())
        });
        match secret.filter(|used| is_credential(&name) || variables.is_secret(&used.name)) {
            Some(variable) => {
                secret_env.push((name, Value::Text(format!("env:{}", variable.name))));
            }
            None => env.push((name, Value::Text(value.written_without_placeholders()))),
        }
    }
    table.set("boot.env", Value::Table(env));
    table.set("boot.secret_env", Value::Table(secret_env));
    Ok(())
}

/// Reads an item of a service's `secrets` or `configs`. Returns the declaration, and the path in
/// the container, which is below `directory` unless it is absolute.
pub(super) fn granted<'a>(
    project: &Project<'a>,
    item: &Node,
    section: &str,
    directory: &str,
) -> Result<(&'a Node, String)> {
    let name =
        project.variables.fixed(if item.is_map() { item.require("source")? } else { item })?;
    let declared = project.declared(section, &name, item)?;
    let target = item
        .get("target")
        .map(|target| project.variables.fixed(target))
        .transpose()?
        .unwrap_or(name);
    Ok((declared, if target.starts_with('/') { target } else { format!("{directory}/{target}") }))
}

/// True for a declared secret whose file or variable is there, but has no content.
fn is_empty(project: &Project<'_>, declared: &Node) -> Result<bool> {
    if let Some(file) = declared.get("file") {
        let path =
            project.directory.join(rebased(&project.variables.template(file)?, file).value());
        return Ok(source::read(&path)
            .is_ok_and(|file| file.text.trim_end_matches(['\r', '\n']).is_empty()));
    }
    let name = declared.get("environment").map(|name| project.variables.fixed(name)).transpose()?;
    Ok(name.is_some_and(|name| project.variables.get(&name) == Some("")))
}

/// The key `file` of a declared secret that is mounted instead of read.
///
/// Compose mounts the file, so its mode is often 644 for the container's user. Levelhead reads no secret
/// that others can, but on this machine a mount exposes nothing more. A server would get a copy.
pub(super) fn mounted_secret<'a>(
    project: &Project<'_>,
    declared: &'a Node,
) -> Result<Option<&'a Node>> {
    let Some(file) = declared.get("file") else { return Ok(None) };
    if project.target.site.is_some() || is_empty(project, declared)? {
        return Ok(None);
    }

    let path = rebased(&project.variables.template(file)?, file);
    Ok(is_open(&project.directory.join(path.value())).then_some(file))
}

fn is_open(secret: &Path) -> bool {
    secret.metadata().is_ok_and(|file| file.mode() & SECRET_MODE_DENIED != 0)
}

/// The reference to the secret in `path`, which `file` names.
pub(super) fn secret_file(project: &Project<'_>, path: &Template, file: &Node) -> Value {
    let found = project.directory.join(path.value());
    let relative = executor_source::scan::normalized(path.value().as_ref());
    if project.target.site.is_some() && project.target.tracked.contains(&relative) {
        file.note_as(Rank::Action, "git tracks this secret; before the first deploy, put a new one in an ignored file of mode 600");
    } else if is_open(&found) {
        let quoted = shell_words::quote(&found.to_string_lossy()).into_owned();
        file.note_as(Rank::Action, format!("other users may access this secret, so Levelhead refuses it; run `chmod 600 {quoted}`"));
    }
    Value::Text(format!("file:{}", path.written()))
}

/// The reference to the content of a declared secret or config.
fn secret_source(
    project: &Project<'_>,
    declared: &Node,
    item: &Node,
    target: &str,
) -> Result<Option<Value>> {
    if let Some(file) = declared.get("file") {
        let path = rebased(&project.variables.template(file)?, file);
        return Ok(Some(secret_file(project, &path, file)));
    }
    if let Some(variable) = declared.get("environment") {
        let name = project.variables.fixed(variable)?;
        project.variables.parse(&format!("${name}"), variable)?;
        return Ok(Some(Value::Text(format!("env:{}", Template::literal(name).written()))));
    }
    declared.accept();
    item.skip(format!("it is not in a file; save it as FILE, and add `\"{target}\" = \"file:FILE\"` to `boot.secret_files`"));
    Ok(None)
}
