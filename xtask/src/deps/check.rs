//! Compares `cargo metadata` with the policy and with the crates' doc comments.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use anyhow::{Context as _, Result};
use cargo_metadata::{DependencyKind, MetadataCommand, Package};

use super::policy::{BARRIERS, INTERNAL_PREFIX, LIST_PREFIX, Libraries, libraries};
use crate::{finding, shell::Shell};

/// The workspace crates that each one depends on, apart from dev-dependencies.
type Graph<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

pub(crate) fn run(shell: &Shell) -> Result<()> {
    // Without the filter, cargo would download the crates of other platforms.
    let options = ["--locked".to_owned(), format!("--filter-platform={}", shell.host()?)];
    let metadata =
        MetadataCommand::new().current_dir(shell.root()).other_options(options).exec()?;
    let mut findings = Vec::new();
    let mut graph = Graph::new();
    for package in metadata.workspace_packages() {
        let name = package.name.as_str();
        let internal = graph.entry(name).or_default();
        for dep in package.dependencies.iter().filter(|dep| dep.kind != DependencyKind::Development)
        {
            let has_std = dep.uses_default_features || dep.features.iter().any(|f| f == "std");
            if dep.path.is_some() {
                internal.insert(&dep.name);
            } else if !allows_library(name, &dep.name, has_std) {
                let dep = &dep.name;
                findings.push(format!("{name}: xtask/src/deps/policy.rs does not allow `{dep}`"));
            }
        }
        let folder = package.manifest_path.parent().and_then(|folder| folder.parent());
        let is_nested = folder != Some(&metadata.workspace_root);
        let problems = check_header(&root_file(package)?, is_nested, internal);
        findings.extend(problems.iter().map(|problem| format!("{name}: {problem}")));
    }
    findings.extend(crossed_barriers(&graph));
    finding::report("deps", findings)
}

fn root_file(package: &Package) -> Result<String> {
    let target = package.targets.iter().find(|target| target.is_lib() || target.is_bin());
    let path = &target.with_context(|| format!("{} has no source", package.name))?.src_path;
    fs::read_to_string(path).with_context(|| format!("could not read {path}"))
}

/// Checks that a crate's first doc comment lists exactly the workspace crates in `used`.
fn check_header(source: &str, is_nested: bool, used: &BTreeSet<&str>) -> Vec<String> {
    let mut problems = Vec::new();
    if is_nested && !source.starts_with(INTERNAL_PREFIX) {
        problems.push(format!("start its root file with `{INTERNAL_PREFIX}` and its purpose"));
    }
    let header: Vec<&str> = source.lines().map_while(|line| line.strip_prefix("//!")).collect();
    if is_nested && has_two_subjects(&header.concat()) {
        problems.push("describe it in one sentence without \"and\", or split it".to_owned());
    }

    let mut paragraphs = header.split(|line| line.is_empty()).map(<[&str]>::concat);
    let Some(list) = paragraphs.find(|text| text.trim_start().starts_with(LIST_PREFIX)) else {
        problems.push(format!("add a paragraph `{LIST_PREFIX} …` to its first doc comment"));
        return problems;
    };
    let listed: BTreeSet<&str> = list.split('`').skip(1).step_by(2).collect();
    for dep in used.difference(&listed) {
        problems.push(format!("its first doc comment does not allow a dependency on `{dep}`"));
    }
    for dep in listed.difference(used) {
        problems.push(format!("remove `{dep}` from its first doc comment; it is not used"));
    }
    problems
}

fn has_two_subjects(header: &str) -> bool {
    // tidy: reads a doc comment
    let first_sentence = header.split(". ").next().unwrap_or(header);
    first_sentence.split_whitespace().any(|word| word == "and")
}

fn crossed_barriers(graph: &Graph<'_>) -> Vec<String> {
    let mut findings = Vec::new();
    for (name, direct) in graph {
        let mut reached = BTreeSet::new();
        let mut pending: Vec<&str> = direct.iter().copied().collect();
        while let Some(dep) = pending.pop() {
            if reached.insert(dep) {
                pending.extend(graph.get(dep).into_iter().flatten());
            }
        }
        for barrier in &BARRIERS {
            if barrier.from.iter().any(|prefix| name.starts_with(prefix)) {
                let crossed = barrier.to.iter().filter(|dep| reached.contains(*dep));
                let reason = barrier.reason;
                findings.extend(crossed.map(|dep| format!("{name}: reaches `{dep}`; {reason}")));
            }
        }
    }
    findings
}

fn allows_library(package: &str, dep: &str, has_std: bool) -> bool {
    match libraries(package) {
        Libraries::Only(allowed) => allowed.contains(&dep) && !has_std,
        Libraries::Except(banned) => !banned.contains(&dep),
    }
}

#[cfg(test)]
mod tests {
    use super::{Graph, allows_library, check_header, crossed_barriers};

    #[test]
    fn libraries_follow_the_policy() {
        // Package, library, uses std, expected.
        for (package, dep, has_std, expected) in [
            ("driver-api", "axum", true, true),
            ("driver-api", "rusqlite", true, false),
            ("driver-event-loop", "reqwest", true, false),
            ("tui-cli", "clap", true, true),
            ("reconciler-core", "serde", false, true),
            ("reconciler-core", "serde", true, false),
            ("reconciler-core", "tokio", false, false),
        ] {
            assert_eq!(allows_library(package, dep, has_std), expected, "{package} {dep}");
        }
    }

    #[test]
    fn header_lists_exactly_the_dependencies() {
        let source =
            "//! Internal: a.\n//!\n//! May depend on: `b`,\n//! `c`.\n//!\n//! See `d`.\n";
        let count = |source, used: &[&str]| {
            check_header(source, true, &used.iter().copied().collect()).len()
        };
        assert_eq!(count(source, &["b", "c"]), 0);
        assert_eq!(count(source, &["b", "c", "d"]), 1);
        assert_eq!(count(source, &["b"]), 1);
        assert_eq!(count("//! A.\n", &[]), 2);
    }

    #[test]
    fn first_sentence_has_one_subject() {
        for (purpose, expected) in
            [("a. It has b and c.", 0), ("a and b.", 1), ("a,\n//! and b.", 1)]
        {
            let source = format!("//! Internal: {purpose}\n//!\n//! May depend on: nothing.\n");
            assert_eq!(check_header(&source, true, &[].into()).len(), expected, "{purpose}");
        }
    }

    #[test]
    fn barrier_holds_through_other_crates() {
        let mut graph = Graph::from([("executor-vast", ["executor-kit"].into())]);
        assert_eq!(crossed_barriers(&graph).len(), 0);
        graph.insert("executor-kit", ["executor-docker"].into());
        assert_eq!(crossed_barriers(&graph).len(), 1);
    }
}
