//! Compares `cargo metadata` with the policy.

use anyhow::Result;
use cargo_metadata::{DependencyKind, MetadataCommand};
use spdx::{Expression, ParseMode};

use super::policy::{CRATES, LICENSES, Libraries};
use crate::{finding, shell::Shell};

pub(crate) fn run(shell: &Shell) -> Result<()> {
    // Without the filter, cargo would download the crates of other platforms.
    let options = ["--locked".to_owned(), format!("--filter-platform={}", shell.host()?)];
    let metadata =
        MetadataCommand::new().current_dir(shell.root()).other_options(options).exec()?;
    let mut findings = Vec::new();
    for package in metadata.workspace_packages() {
        for dep in &package.dependencies {
            let is_dev = dep.kind == DependencyKind::Development;
            let has_std = dep.uses_default_features || dep.features.iter().any(|f| f == "std");
            if !is_allowed(&package.name, &dep.name, is_dev, has_std) {
                findings.push(format!(
                    "{}: xtask/src/deps/policy.rs does not allow this dependency on `{}`",
                    package.name, dep.name
                ));
            }
        }
    }
    for package in &metadata.packages {
        let license = package.license.as_deref().unwrap_or("none");
        if !is_permissive(license) {
            findings.push(format!("{}: the license `{license}` is not allowed", package.name));
        }
    }
    finding::report("deps", findings)
}

fn is_allowed(package: &str, dep: &str, is_dev: bool, has_std: bool) -> bool {
    let Some(policy) = CRATES.iter().find(|policy| policy.name == package) else { return false };
    if CRATES.iter().any(|policy| policy.name == dep) {
        // A dev-dependency on itself is how a crate turns on a feature for its own tests.
        return policy.internal.contains(&dep) || (is_dev && dep == package);
    }
    is_dev
        || match policy.libraries {
            Libraries::Only(allowed) => allowed.contains(&dep) && !has_std,
            Libraries::Except(banned) => !banned.contains(&dep),
        }
}

fn is_permissive(license: &str) -> bool {
    Expression::parse_mode(license, ParseMode::LAX).is_ok_and(|expression| {
        expression.evaluate(|required| LICENSES.contains(&required.to_string().as_str()))
    })
}

#[cfg(test)]
mod tests {
    use super::{is_allowed, is_permissive};

    #[test]
    fn dependencies_follow_the_policy() {
        // Package, dependency, is a dev-dependency, uses std, expected.
        for (package, dep, is_dev, has_std, expected) in [
            ("driver", "executor", false, true, true),
            ("executor", "driver", true, true, false),
            ("driver", "driver", true, true, true),
            ("driver", "rusqlite", false, true, false),
            ("driver", "rusqlite", true, true, true),
            ("reconciler-core", "serde", false, false, true),
            ("reconciler-core", "serde", false, true, false),
            ("reconciler-core", "tokio", false, false, false),
            ("unlisted", "serde", false, true, false),
        ] {
            assert_eq!(is_allowed(package, dep, is_dev, has_std), expected, "{package} {dep}");
        }
    }

    #[test]
    fn license_expressions_are_evaluated() {
        for license in ["MIT/Apache-2.0", "GPL-3.0-only OR MIT", "Apache-2.0 WITH LLVM-exception"] {
            assert!(is_permissive(license), "{license}");
        }
        for license in ["none", "MPL-2.0", "MIT AND GPL-3.0-only", "MIT OR"] {
            assert!(!is_permissive(license), "{license}");
        }
    }
}
