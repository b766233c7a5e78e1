//! `watch`: the files of a group's code. The patterns stay with the command, and never reach the shape.

use std::{collections::BTreeMap, path::Path};

use executor_source::watch::Patterns;
use reconciler_core::id::GroupId;

use super::source::several;
use crate::{
    diagnostics::diagnostic::{Diagnostic, Report},
    sections::parsed_group::ParsedGroup,
};

/// The most patterns of one group. Every file of a project is matched against each.
const PATTERNS_MAX: usize = 256;

/// The patterns of each group that has the key, also if its list is empty.
pub(crate) fn read(groups: &[ParsedGroup<'_>], out: &mut Report) -> BTreeMap<GroupId, Vec<String>> {
    let mut all = BTreeMap::new();
    let mut faults = BTreeMap::new();
    for parsed in groups {
        let Some(value) = parsed.section.raw("watch") else { continue };
        let patterns = several(&parsed.section, "watch", out);
        if patterns.len() > PATTERNS_MAX {
            let message = format!("`watch` has more than {PATTERNS_MAX} patterns");
            out.push(
                Diagnostic::new(value.span(), message).hint("name folders instead of their files"),
            );
            continue;
        }
        for pattern in &patterns {
            if let Some(fault) = faults.entry(pattern.value).or_insert_with(|| fault(pattern.value))
            {
                let hint = "write patterns as in .gitignore, such as [\"**/*.py\", \"!tests\"]";
                out.push(Diagnostic::new(pattern.span.clone(), fault.clone()).hint(hint));
            }
        }
        let texts = patterns.iter().map(|pattern| pattern.value.to_owned());
        all.insert(parsed.group.group.clone(), texts.collect());
    }
    all
}

fn fault(pattern: &str) -> Option<String> {
    if pattern.trim_start_matches('!').trim().is_empty() {
        return Some("a pattern of `watch` is empty".to_owned());
    }
    Patterns::new(Path::new("/"), &[pattern.to_owned()]).err().map(|error| error.to_string())
}
