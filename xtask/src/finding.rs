//! Reports the rule violations that `tidy` and `deps` find.

use anyhow::{Result, ensure};

use crate::shell::Shell;

/// Prints the findings, each of the form `PLACE: MESSAGE`, and fails if there are any.
pub(crate) fn report(verb: &str, mut findings: Vec<String>) -> Result<()> {
    findings.sort();
    findings.dedup();
    findings.iter().try_for_each(|finding| Shell::print(finding))?;
    ensure!(findings.is_empty(), "{verb} found {} problem(s)", findings.len());
    Shell::log(&format!("{verb}: ok"))
}
