//! The key `develop.watch`.

use driver_project::{outcome::Result, template::Template, yaml::Node};

use super::project::rebased;
use crate::{
    document::{Table, Value},
    variables::Variables,
};

/// Sets `watch` and `sync`. `is_built` is true if the group has `shape.build`.
pub(super) fn write(
    variables: &Variables,
    service: &Node,
    is_built: bool,
    table: &mut Table,
) -> Result<()> {
    let Some(develop) = service.section(&["develop"])? else { return Ok(()) };
    let mut watched = Vec::new();
    let mut synced = Vec::new();
    for rule in develop.items_of("watch")? {
        let path = Template::literal(variables.fixed(rule.require("path")?)?);
        let path = rebased(&path, rule).value();
        if path.starts_with(['/', '~']) {
            rule.skip("only paths that are relative to the file are watched");
            continue;
        }
        let action = variables.fixed(rule.require("action")?)?;
        match action.as_str() {
            "rebuild" if !is_built => rule.skip("the group has no `shape.build`"),
            "rebuild" | "restart" => {
                rule.get("target").into_iter().for_each(Node::accept);
                watched.push((anchored(&path), rule));
            }
            "sync" | "sync+restart" | "sync+exec" => {
                synced.push(sync_rule(variables, rule, &path, &action)?);
            }
            _ => rule.skip("the actions are rebuild, restart, sync, sync+restart and sync+exec"),
        }
    }
    // The last match wins, and one rule's `ignore` must not hide the path of another.
    watched.sort_by_key(|(path, rule)| (rule.peek("ignore").is_none(), path.len()));
    let mut all = Vec::new();
    for (path, rule) in watched {
        all.extend(patterns(variables, rule, &path)?);
    }
    all.dedup();
    table.set_list("watch", all);
    table.set_list("sync", synced);
    Ok(())
}

fn literal(text: impl Into<String>) -> Value {
    Value::Text(Template::literal(text.into()).written())
}

/// The files of `rule`, whose path is the pattern `path`.
fn patterns(variables: &Variables, rule: &Node, path: &str) -> Result<Vec<Value>> {
    let mut patterns = Vec::new();
    let included = texts(variables, rule, "include")?;
    if included.is_empty() {
        patterns.push(literal(if path.is_empty() { "." } else { path }));
    }
    for pattern in included {
        let depth = if pattern.contains('/') { "" } else { "**/" };
        patterns.push(literal(format!("{path}/{depth}{pattern}")));
    }
    for pattern in texts(variables, rule, "ignore")? {
        patterns.push(literal(match pattern.strip_prefix('!') {
            Some(exception) => format!("{path}/{exception}"),
            None => format!("!{path}/{pattern}"),
        }));
    }
    Ok(patterns)
}

fn sync_rule(variables: &Variables, rule: &Node, path: &str, action: &str) -> Result<Value> {
    rule.get("initial_sync").into_iter().for_each(Node::accept);
    let is_filtered = rule.peek("include").is_some() || rule.peek("ignore").is_some();
    let files = patterns(variables, rule, &anchored(path))?;
    let mut command = None;
    if let Some(exec) = rule.section(&["exec"])? {
        let written = exec.require("command")?;
        let mut words = Vec::new();
        if written.is_text() {
            words.extend([literal("sh"), literal("-c"), literal(variables.fixed(written)?)]);
        } else {
            for word in written.items()? {
                words.push(literal(variables.fixed(word)?));
            }
        }
        command = Some(Value::List(words));
    }
    // Compose takes a relative target from the root.
    let target = variables.fixed(rule.require("target")?)?;
    Ok(Value::fields([
        ("from", Some(literal(path))),
        (
            "to",
            Some(literal(format!("/{}", target.trim_start_matches("./").trim_start_matches('/')))),
        ),
        ("files", is_filtered.then_some(Value::List(files))),
        ("restart", (action == "sync+restart").then_some(Value::Flag(true))),
        ("command", command),
    ]))
}

/// `path` as a pattern that matches nowhere else. It is empty for the project's folder.
fn anchored(path: &str) -> String {
    let parts: Vec<_> = path.split('/').filter(|part| !["", "."].contains(part)).collect();
    let root = if matches!(parts.first(), None | Some(&"..")) { "" } else { "/" };
    format!("{root}{}", parts.join("/").replace('[', "\\["))
}

/// One pattern, or a list of them.
fn texts(variables: &Variables, rule: &Node, key: &str) -> Result<Vec<String>> {
    let Some(node) = rule.get(key) else { return Ok(Vec::new()) };
    let items = if node.is_text() { std::slice::from_ref(node) } else { node.items()? };
    let text = |item| {
        Ok(variables.fixed(item)?.trim_start_matches("./").trim_start_matches('/').to_owned())
    };
    items.iter().map(text).collect()
}
