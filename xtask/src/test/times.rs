//! Summarizes the times and failures in the XML report of nextest.
//!
//! They are wall times of tests that run side by side, so their sum exceeds the time of the run.

use std::collections::BTreeMap;

const SLOWEST_SHOWN: usize = 30;
const BINARIES_SHOWN: usize = 10;
/// The most characters that are shown of a failure.
const FAILURE_SHOWN: usize = 800;

struct Case<'a> {
    binary: &'a str,
    name: &'a str,
    seconds: f64,
    failure: Option<String>,
}

impl<'a> Case<'a> {
    fn parse(element: &'a str) -> Option<Self> {
        Some(Self {
            binary: attribute(element, "classname")?,
            name: attribute(element, "name")?,
            seconds: attribute(element, "time")?.parse().ok()?,
            failure: failure(element),
        })
    }
}

fn attribute<'a>(element: &'a str, name: &str) -> Option<&'a str> {
    // tidy: reads the XML report of nextest
    let (_, rest) = element.split_once(&format!(" {name}=\""))?;
    rest.split('"').next()
}

/// The verdict and the start of the first panic, if any try of a test has failed.
fn failure(element: &str) -> Option<String> {
    [("<failure", "FAILED"), ("<flakyFailure", "FLAKY")].into_iter().find_map(|(tag, verdict)| {
        let (_, rest) = element.split_once(tag)?;
        let text = rest.split(['>', '<']).nth(1).unwrap_or_default();
        // tidy: reads the XML report of nextest
        let text = text.replace("&quot;", "\"").replace("&apos;", "'");
        Some(format!("{verdict}: {:.FAILURE_SHOWN$}", text.trim()))
    })
}

/// Lists the slowest tests and binaries. The failures come last, where a shortened log keeps them.
pub(super) fn summary(junit: &str) -> String {
    // tidy: reads the XML report of nextest
    let mut cases: Vec<_> = junit.split("<testcase").skip(1).filter_map(Case::parse).collect();
    cases.sort_by(|one, other| other.seconds.total_cmp(&one.seconds));
    let mut lines = vec!["Slowest tests:".to_owned()];
    for Case { binary, name, seconds, .. } in cases.iter().take(SLOWEST_SHOWN) {
        lines.push(format!("{seconds:>6.0} s  {binary} {name}"));
    }

    let mut totals: BTreeMap<&str, f64> = BTreeMap::new();
    for case in &cases {
        *totals.entry(case.binary).or_default() += case.seconds;
    }
    let mut totals: Vec<_> = totals.into_iter().collect();
    totals.sort_by(|(_, one), (_, other)| other.total_cmp(one));
    totals.truncate(BINARIES_SHOWN);
    lines.push("Slowest binaries:".to_owned());
    lines.extend(totals.iter().map(|(binary, seconds)| format!("{seconds:>6.0} s  {binary}")));
    for Case { binary, name, failure, .. } in &cases {
        lines.extend(failure.iter().map(|failure| format!("{binary} {name} {failure}")));
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::summary;

    #[test]
    fn tests_and_binaries_are_sorted_by_time() {
        let junit = r#"<testsuites name="nextest-run" time="12.0"><testsuite name="tui::it">
            <testcase name="up" classname="tui::it" timestamp="2026" time="6.2"/>
            <testcase name="down" classname="tui::it" time="7.1">
            <flakyFailure time="1">no &quot;web&quot;</flakyFailure></testcase>
            <testcase name="parse" classname="xtask" time="10.0"/>"#;
        let expected = [
            "Slowest tests:",
            "    10 s  xtask parse",
            "     7 s  tui::it down",
            "     6 s  tui::it up",
            "Slowest binaries:",
            "    13 s  tui::it",
            "    10 s  xtask",
            "tui::it down FLAKY: no \"web\"",
        ];
        assert_eq!(summary(junit), expected.join("\n"));
    }
}
