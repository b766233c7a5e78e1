//! `watch`: the files of a group's code. The patterns stay with the command, and never reach the shape.

use std::{collections::BTreeMap, path::Path};

use driver_syntax::{
    diagnostics::diagnostic::{Diagnostic, Report},
    parse::reader::Section,
};
use executor_source::watch::Patterns;
use reconciler_core::id::GroupId;

use super::source::several;
use crate::parsed_group::ParsedGroup;

/// The most patterns of one group. Every file of a project is matched against each.
const PATTERNS_MAX: usize = 256;

/// The patterns of each group that has the key, also if its list is empty.
pub fn read(groups: &[ParsedGroup<'_>], out: &mut Report) -> BTreeMap<GroupId, Vec<String>> {
    let mut all = BTreeMap::new();
    for parsed in groups.iter().filter(|parsed| parsed.section.raw("watch").is_some()) {
        all.insert(parsed.group.group.clone(), patterns(&parsed.section, "watch", out));
    }
    all
}

pub(super) fn patterns(section: &Section<'_>, key: &str, out: &mut Report) -> Vec<String> {
    let patterns = several(section, key, out);
    if let Some(extra) = patterns.get(PATTERNS_MAX) {
        let message = format!("`{key}` has more than {PATTERNS_MAX} patterns");
        out.push(
            Diagnostic::new(extra.span.clone(), message)
                .hint("name folders instead of their files"),
        );
        return Vec::new();
    }
    for pattern in &patterns {
        if let Some(fault) = fault(key, pattern.value) {
            let hint = "write patterns as in .gitignore, such as [\"**/*.py\", \"!tests\"]";
            out.push(Diagnostic::new(pattern.span.clone(), fault).hint(hint));
        }
    }
    patterns.iter().map(|pattern| pattern.value.to_owned()).collect()
}

fn fault(key: &str, pattern: &str) -> Option<String> {
    if pattern.trim_start_matches('!').trim().is_empty() {
        return Some(format!("a pattern of `{key}` is empty"));
    }
    // Compiling a pattern is slow, and only these characters can make one invalid.
    if !pattern.contains(['[', '{', '}', '\\']) {
        return None;
    }
    Patterns::new(Path::new("/"), &[pattern.to_owned()]).err().map(|error| error.to_string())
}
