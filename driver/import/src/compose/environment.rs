//! The keys `environment` and `env_file`.

use std::collections::BTreeSet;

use driver_config::parse::source;
use driver_project::{
    meaning::is_credential,
    outcome::Rank,
    shell,
    yaml::{Node, PROJECT_NAME},
};
use reconciler_core::desired::is_variable_name;

use super::project::Project;
use crate::document::{Table, Value};

pub(super) fn write(project: &Project<'_>, service: &Node, table: &mut Table) {
    let variables = project.variables;
    let files =
        service.items_of("env_file").iter().filter_map(|item| env_file(project, service, item));
    table.set("boot.env_file", Value::list(files));

    let mut env = Value::Absent;
    let mut secret_env = Value::Absent;
    let mut seen = BTreeSet::new();
    for entry in service.entries_of("environment") {
        let name = entry.fixed_key();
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
            entry.template()
        } else if is_credential(&name) && is_variable_name(&name) && variables.get(&name).is_some()
        {
            entry.parse(&format!("${name}"))
        } else {
            variables.is_used.set(true);
            env = env.and(&name, Value::with("optional", true));
            continue;
        };

        // A secret cannot be optional, be empty or have a default. Such a credential stays in
        // `env`, which stores it as a reference too.
        let is_secret = |it: &str| is_credential(it) || variables.secrets.borrow().contains(it);
        if let Some(used) = value.as_variable()
            && (used.is_required() || (used.has_no_default() && !used.value().is_empty()))
            && (is_credential(&name) || is_secret(&used.name))
        {
            secret_env = secret_env.and(&name, format!("env:{}", used.name));
        } else {
            env = env.and(&name, value.written_without_placeholders());
        }
    }
    table.set("boot.env", env);
    table.set("boot.secret_env", secret_env);
}

fn env_file(project: &Project<'_>, service: &Node, item: &Node) -> Option<Value> {
    let node = item.or_entry("path");
    let path = node.rebased(&node.setting()?);
    let format = if item.fixed_of("format") == "raw" { "raw" } else { "compose" };
    let is_required = item.flag_of("required") != Some(false);
    let found = project.directory.join(path.value());
    if is_required && !found.exists() {
        node.note_as(Rank::Action, "the file does not exist, so it was imported with `required = false`; create it before `levelhead up`");
    }

    // Compose lets the file refer to the service's own variables, and a config file does not.
    let text = source::read(&found).map(|file| file.text).unwrap_or_default();
    for name in shell::names_after_dollars(&text).filter(|_| format == "compose") {
        project.variables.is_used.set(true);
        let is_own = name == PROJECT_NAME
            || service.peek_at(&["environment", name]).is_some_and(Node::is_text);
        if project.variables.get(name).is_none() && is_own {
            let message = format!("the file can no longer see {name}; set it in `.env`");
            node.note_as(Rank::Action, message);
        }
    }
    Some(Value::env_file(&path.written(), is_required && found.exists(), format))
}
