//! The key `develop.watch`.

use driver_project::{template::Template, yaml::Node};

use crate::document::{Table, Value};

/// Sets `watch` and `sync`. `is_built` is true if the group has `shape.build`.
pub(super) fn write(service: &Node, is_built: bool, table: &mut Table) {
    let Some(develop) = service.get("develop") else { return };
    let mut watched = Vec::new();
    let mut synced = Vec::new();
    for rule in develop.as_map().items_of("watch") {
        let path = rule.rebased(&Template::literal(rule.require("path").fixed())).value();
        if path.starts_with(['/', '~']) {
            rule.skip("only paths that are relative to the file are watched");
            continue;
        }
        match rule.require("action").fixed().as_str() {
            "rebuild" if !is_built => rule.skip("the group has no `shape.build`"),
            "rebuild" | "restart" => {
                rule.get("target").inspect(|target| target.accept());
                watched.push((anchored(&path), rule));
            }
            "sync" | "sync+restart" | "sync+exec" => synced.push(sync_rule(rule, &path)),
            _ => rule.skip("the actions are rebuild, restart, sync, sync+restart and sync+exec"),
        }
    }

    // The last match wins, and one rule's `ignore` must not hide the path of another.
    watched.sort_by_key(|(path, rule)| (!rule.has("ignore"), path.len()));
    let mut all: Vec<_> = watched.iter().flat_map(|(path, rule)| patterns(rule, path)).collect();
    all.dedup();
    table.set("watch", Value::list(all));
    table.set("sync", Value::list(synced));
}

/// The files of `rule`, whose path is the pattern `path`.
fn patterns(rule: &Node, path: &str) -> Vec<Template> {
    let text =
        |item: &Node| item.fixed().trim_start_matches("./").trim_start_matches('/').to_owned();
    let mut patterns = Vec::new();
    for pattern in rule.one_or_more("include").iter().map(text) {
        let depth = if pattern.contains('/') { "" } else { "**/" };
        patterns.push(format!("{path}/{depth}{pattern}"));
    }
    if patterns.is_empty() {
        patterns.push(if path.is_empty() { "." } else { path }.to_owned());
    }

    for pattern in rule.one_or_more("ignore").iter().map(text) {
        patterns.push(match pattern.strip_prefix('!') {
            Some(exception) => format!("{path}/{exception}"),
            None => format!("!{path}/{pattern}"),
        });
    }
    patterns.into_iter().map(Template::literal).collect()
}

fn sync_rule(rule: &Node, path: &str) -> Value {
    rule.get("initial_sync").inspect(|flag| flag.accept());
    let is_filtered = rule.has("include") || rule.has("ignore");
    let command = match rule.get("exec").map(|exec| exec.require("command")) {
        Some(line) if line.is_text() => vec!["sh".to_owned(), "-c".to_owned(), line.fixed()],
        Some(words) => words.items().iter().map(Node::fixed).collect(),
        None => Vec::new(),
    };

    // Compose takes a relative target from the root.
    let target = rule.require("target").fixed();
    let target = format!("/{}", target.trim_start_matches("./").trim_start_matches('/'));
    Value::with("from", Template::literal(path))
        .and("to", Template::literal(target))
        .and("files", is_filtered.then(|| Value::list(patterns(rule, &anchored(path)))))
        .and("restart", (rule.fixed_of("action") == "sync+restart").then_some(true))
        .and("command", Value::list(command.into_iter().map(Template::literal)))
}

/// `path` as a pattern that matches nowhere else. It is empty for the project's folder.
fn anchored(path: &str) -> String {
    let parts: Vec<_> = path.split('/').filter(|part| !["", "."].contains(part)).collect();
    let root = if matches!(parts.first(), None | Some(&"..")) { "" } else { "/" };
    format!("{root}{}", parts.join("/").replace('[', "\\["))
}
