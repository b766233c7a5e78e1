//! The keys `environment`, `env_file` and `secrets`.

use std::{
    collections::{BTreeMap, BTreeSet},
    os::unix::fs::MetadataExt as _,
};

use reconciler_core::desired::is_variable_name;

use super::{
    container,
    project::{Project, rebased},
};
use crate::{
    document::{Table, Value},
    outcome::Result,
    template::Template,
    variables::is_credential,
    yaml::Node,
};

/// The permissions that a secret's file must not have.
const SECRET_MODE_DENIED: u32 = 0o027;

pub(super) fn write(project: &Project<'_>, service: &Node, table: &mut Table) -> Result<()> {
    let files =
        service.items_of("env_file")?.iter().filter_map(|item| env_file(project, item).transpose());
    table.set_list("boot.env_file", files.collect::<Result<_>>()?);
    environment(project, service, table)?;
    let mut secrets = BTreeMap::new();
    for item in service.items_of("secrets")? {
        let (secret, target) = granted(project, item, "secrets", "/run/secrets")?;
        secrets
            .extend(secret_source(project, secret, item, &target)?.map(|source| (target, source)));
    }
    // A config in a file is a mount.
    for item in service.items_of("configs")? {
        let (config, target) = granted(project, item, "configs", "")?;
        if config.peek("file").is_none() {
            secrets.extend(
                secret_source(project, config, item, &target)?.map(|source| (target, source)),
            );
        }
    }
    table.set("boot.secret_files", Value::Table(secrets.into_iter().collect()));
    Ok(())
}

fn env_file(project: &Project<'_>, item: &Node) -> Result<Option<Value>> {
    let node = if item.is_map() { item.require("path")? } else { item };
    let Some(path) = project.variables.setting(Some(node))? else { return Ok(None) };
    let path = rebased(&path, node);
    if let Some(format) = item.get("format") {
        format.skip("quotes and variables in the file are always interpreted");
    }
    if project.variables.flag(item.get("required"))? == Some(false) {
        return Ok(Some(Value::optional_file(path.written())));
    }
    if !project.directory.join(path.value()).exists() {
        node.note("the file does not exist, so it was imported with `required = false`; create it before `levelhead up`");
        return Ok(Some(Value::optional_file(path.written())));
    }
    Ok(Some(Value::Text(path.written())))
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
        let secret = value.as_variable().filter(|it| {
            it.is_required() || (it.has_no_default() && it.found.as_deref() != Some(""))
        });
        match secret.filter(|it| is_credential(&name) || is_credential(&it.name)) {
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

/// The reference to the content of a declared secret or config.
fn secret_source(
    project: &Project<'_>,
    declared: &Node,
    item: &Node,
    target: &str,
) -> Result<Option<Value>> {
    if let Some(file) = declared.get("file") {
        let path = rebased(&project.variables.template(file)?, file);
        let found = project.directory.join(path.value());
        if found.metadata().is_ok_and(|file| file.mode() & SECRET_MODE_DENIED != 0) {
            let quoted = shell_words::quote(&found.to_string_lossy()).into_owned();
            file.note(format!("other users may access this secret, so Levelhead refuses it; run `chmod 600 {quoted}`"));
        }
        return Ok(Some(Value::Text(format!("file:{}", path.written()))));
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
