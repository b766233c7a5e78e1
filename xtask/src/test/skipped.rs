//! Summarizes the tests that skipped themselves.
//!
//! Rust's test harness has no way to skip at run time, so such a test counts as passed. It also
//! appends `REASON<tab>TEST` to a log, through `executor/testing/src/skip.rs`.

use std::collections::{BTreeMap, BTreeSet};

/// The environment variable that names the log.
pub(crate) const LOG_VARIABLE: &str = "LEVELHEAD_SKIP_LOG";

/// Lists the skipped tests in `log` by reason.
pub(super) fn summary(log: &str) -> String {
    let mut by_reason: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (reason, test) in log.lines().filter_map(|line| line.rsplit_once('\t')) {
        by_reason.entry(reason).or_default().insert(test);
    }
    let total = by_reason.values().flatten().collect::<BTreeSet<_>>().len();
    if total == 0 {
        return "No test was skipped.".to_owned();
    }
    let mut lines = vec![format!("Skipped {total} test(s), which are counted as passed above:")];
    for (reason, tests) in by_reason {
        lines.push(format!("  {reason} ({}):", tests.len()));
        lines.extend(tests.iter().map(|test| format!("    {test}")));
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::summary;

    #[test]
    fn groups_by_reason_and_counts_retries_once() {
        let log = "needs tmux\tb\nneeds root\tc\nneeds tmux\ta\nneeds tmux\tb\n";
        let expected = "Skipped 3 test(s), which are counted as passed above:\n  \
                        needs root (1):\n    c\n  needs tmux (2):\n    a\n    b";
        assert_eq!(summary(log), expected);
        assert_eq!(summary(""), "No test was skipped.");
    }
}
