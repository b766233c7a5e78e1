//! The key `develop.watch`.

use super::project::rebased;
use crate::{
    document::Value, outcome::Result, template::Template, variables::Variables, yaml::Node,
};

/// The value of `watch`. `is_built` is true if the group has `shape.build`.
pub(super) fn watch(variables: &Variables, service: &Node, is_built: bool) -> Result<Vec<Value>> {
    let Some(develop) = service.section(&["develop"])? else { return Ok(Vec::new()) };
    let mut rules = Vec::new();
    for rule in develop.items_of("watch")? {
        let path = Template::literal(variables.fixed(rule.require("path")?)?);
        let path = rebased(&path, rule).value();
        if path.starts_with(['/', '~']) {
            rule.skip("`watch` takes only paths that are relative to the file");
        } else if fits(variables, rule, is_built)? {
            rules.push((anchored(&path), rule));
        }
    }
    // The last match wins, and one rule's `ignore` must not hide the path of another.
    rules.sort_by_key(|(path, rule)| (rule.peek("ignore").is_none(), path.len()));
    let mut patterns = Vec::new();
    for (path, rule) in rules {
        let included = texts(variables, rule, "include")?;
        if included.is_empty() {
            patterns.push(if path.is_empty() { ".".to_owned() } else { path.clone() });
        }
        for pattern in included {
            let depth = if pattern.contains('/') { "" } else { "**/" };
            patterns.push(format!("{path}/{depth}{pattern}"));
        }
        let ignored = texts(variables, rule, "ignore")?.into_iter();
        patterns.extend(ignored.map(|pattern| match pattern.strip_prefix('!') {
            Some(exception) => format!("{path}/{exception}"),
            None => format!("!{path}/{pattern}"),
        }));
    }
    patterns.dedup();
    Ok(patterns
        .into_iter()
        .map(|pattern| Value::Text(Template::literal(pattern).written()))
        .collect())
}

/// True if a new build or a restart gives the container the edit, as the rule's action would.
fn fits(variables: &Variables, rule: &Node, is_built: bool) -> Result<bool> {
    let action = rule.require("action")?;
    match variables.fixed(action)?.as_str() {
        "rebuild" | "sync" | "sync+restart" | "sync+exec" if !is_built => {
            rule.skip("the group has no `shape.build`; mount the path with `boot.mounts`, and list it in `watch`");
            return Ok(false);
        }
        "rebuild" | "restart" => {}
        "sync" | "sync+restart" | "sync+exec" => {
            action.note("an edit builds the image again and replaces the container; to keep that running, mount the path and take it out of `watch`");
        }
        _ => {
            rule.skip("the actions are rebuild, restart, sync, sync+restart and sync+exec");
            return Ok(false);
        }
    }
    ["target", "initial_sync"].into_iter().filter_map(|key| rule.get(key)).for_each(Node::accept);
    if let Some(exec) = rule.get("exec") {
        exec.skip("the container starts again instead");
    }
    Ok(true)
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
