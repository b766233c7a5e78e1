//! `sync`: the files that `dev` copies into running containers. Like `watch`, it never reaches the shape.

use std::collections::BTreeMap;

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    keys,
    parse::reader::Section,
};
use reconciler_core::id::GroupId;

use super::{table, watch};
use crate::parsed_group::ParsedGroup;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncRule {
    /// Relative to the cluster file.
    pub from: String,
    /// An absolute path in the container.
    pub to: String,
    /// Patterns as in `watch`. If there are none, all of `from` is copied.
    pub files: Vec<String>,
    pub restarts: bool,
    /// Empty if nothing runs after a copy.
    pub command: Vec<String>,
}

pub fn read(groups: &[ParsedGroup<'_>], out: &mut Report) -> BTreeMap<GroupId, Vec<SyncRule>> {
    let mut all = BTreeMap::new();
    for parsed in groups {
        let Some(value) = parsed.section.raw("sync") else { continue };
        let spec = &parsed.group.spec;
        if spec.shape.image.is_none() && !spec.is_built() {
            let problem = Diagnostic::new(value.span(), "`sync` is only for containers");
            out.push(problem.hint("use `watch`; a process reads the files where they are"));
        }
        let items = match value.get_ref().as_array() {
            Some(items) => items.iter().collect(),
            None => vec![value],
        };
        let mut rules = Vec::new();
        for item in items {
            rules.extend(rule(&Section::open(item, &keys::SYNC, out), out));
        }
        all.insert(parsed.group.group.clone(), rules);
    }
    all
}

fn rule(section: &Section<'_>, out: &mut Report) -> Option<SyncRule> {
    section.require("from", "name a folder of the project, as in from = \"src\"", out);
    section.require("to", "name its place in the container, as in to = \"/app/src\"", out);
    let files = watch::patterns(section, "files", out);
    let command = table::command(section, out).iter().map(|word| word.value.to_owned()).collect();
    let restarts = section.flag("restart", out);
    let from = section.text("from", out)?;
    let to = section.text("to", out)?;
    if from.value.starts_with(['/', '~']) {
        let problem = Diagnostic::new(from.span, "`from` must be relative to the cluster file");
        out.push(problem.hint("for example, from = \"src\""));
    }
    if !to.value.starts_with('/') || to.value.split('/').any(|part| part == "..") {
        let problem = Diagnostic::new(to.span, "`to` must be an absolute path without `..`");
        out.push(problem.hint("for example, to = \"/app/src\""));
    }
    Some(SyncRule {
        from: from.value.to_owned(),
        to: to.value.to_owned(),
        files,
        restarts,
        command,
    })
}
